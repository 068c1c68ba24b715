// Command leased runs a node of the fleet lease coordinator, manages its budgets, checks
// recorded runs against the specification, and demonstrates all of it in one command.
//
// This package assembles the command tree. The commands are in the internal packages whose names
// end in "cmd", and internal/cli has the flags, output formats and exit codes that they share.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node/daemon"
)

func main() {
	// Ignore SIGPIPE, so that a write to a closed pipe fails and the command finishes or stops
	// cleanly. Otherwise 'leased budget apply -f FILE | head -1' would be killed halfway.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := daemon.WithSignals(context.Background(), func() { os.Exit(int(cli.ExitInterrupted)) })
	go tuneGC(ctx)
	code := cli.Run(ctx, newRoot, os.Args[1:], cli.OSStreams(ctx))
	stop()
	os.Exit(int(code))
}
