//go:build !version9

package main

import (
	"context"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
)

// Releases before cluster version 9 have nothing of version9.go and older.go.

type version9State struct{}

func configureVersion9(*node.Config) {}

func usePastDays(context.Context, string, *clocks) error { return nil }

func useVersion9(context.Context, *client.Client, string, string) error { return nil }

func readVersion9(context.Context, *client.Client) (*version9State, error) { return nil, nil }

func (*version9State) settleCopy(string, *clocks, []string) error { return nil }

func writeOlder(string) error { return nil }
