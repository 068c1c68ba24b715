// Command leased runs a node of the fleet lease coordinator, manages its budgets, checks
// recorded runs against the specification, and demonstrates all of it in one command.
//
// Every command is flags -> configuration -> run -> wait -> stop. Results go to stdout, errors
// as one line to stderr, and the exit code says what kind of error it was (exit.go).
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/leased-io/leased/internal/daemon"
)

func main() {
	// A write fails instead, if the reader of a pipe has gone: what was begun is finished, or stops in
	// order. With this signal, 'leased budget apply -f FILE | head -1' would end half-way.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := daemon.WithSignals(context.Background(), func() { os.Exit(int(exitInterrupted)) })
	go tuneGC(ctx)
	code := run(ctx, os.Args[1:],
		streams{in: input{os.Stdin, ctx.Done()}, out: os.Stdout, err: os.Stderr})
	stop()
	os.Exit(int(code))
}
