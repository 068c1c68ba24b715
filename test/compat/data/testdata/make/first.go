//go:build first

package main

import (
	"context"

	"github.com/leased-io/leased/client"
)

// The first release has cluster version 1 only, so it has nothing of versions.go.

func connect(endpoints ...string) (*client.Client, error) { return client.New(endpoints) }

func useLaterVersions(context.Context, *client.Client, string) ([]outstanding, error) {
	return nil, nil
}

func traceLaterVersions(context.Context, *client.Client) error { return nil }
