//go:build !version7

package main

import (
	"context"

	"github.com/leased-io/leased/client"
)

// Releases before cluster version 7 have nothing of version7.go.

type version7State struct{}

func useVersion7(context.Context, *client.Client, *holders, string) error { return nil }

func readVersion7(context.Context, *client.Client) (*version7State, error) { return nil, nil }

func writeFormat2Backup(string) error { return nil }

func writeViolations(string) error { return nil }
