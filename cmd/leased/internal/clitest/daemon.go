package clitest

import (
	"bufio"
	"context"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// Daemon is a long-running command in this process.
type Daemon struct {
	Addrs     []string           // the addresses in its ready line
	Interrupt context.CancelFunc // begins a graceful shutdown
	done      chan Result
}

// Start runs a command in real time and waits for its ready line. The groups of the pattern become
// Addrs.
func (p Program) Start(t *testing.T, ready string, args ...string) *Daemon {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	d := &Daemon{Interrupt: cancel, done: make(chan Result, 1)}
	out, in := io.Pipe()
	// A node writes a snapshot at shutdown, so it must end before the test removes its directory.
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		var stderr strings.Builder
		code := cli.Run(ctx, p, args, cli.Streams{Out: in, Err: &stderr})
		_ = in.Close()
		d.done <- Result{Code: code, Err: stderr.String()}
	})
	line, _ := bufio.NewReader(out).ReadString('\n')
	go func() { _, _ = io.Copy(io.Discard, out) }() // until the command ends, which must not block
	match := regexp.MustCompile("^leased: " + ready + "\n$").FindStringSubmatch(line)
	if match == nil {
		cancel()
		t.Fatalf("got %q, %+v", line, <-d.done)
	}
	d.Addrs = match[1:]
	return d
}

// Stop shuts the command down gracefully and checks that it succeeds.
func (d *Daemon) Stop(t *testing.T) {
	t.Helper()
	d.Shutdown().WantOut(t, "")
}

// Shutdown shuts the command down gracefully, and returns its exit code and log.
func (d *Daemon) Shutdown() Result {
	d.Interrupt()
	return <-d.done
}

// ServeArgs returns the command line of a single-node cluster on free loopback ports.
func ServeArgs(dir string, more ...string) []string {
	return append([]string{"serve", "--id", "n1", "--data-dir", dir, "--bootstrap-expect", "1",
		"--listen", "127.0.0.1:0", "--raft-listen", "127.0.0.1:0",
		"--gossip-listen", "127.0.0.1:0", "--log-level", "error"}, more...)
}

// Serve runs a single-node cluster with "leased serve" and points the commands at it.
func (p Program) Serve(t *testing.T, dir string, args ...string) *Daemon {
	t.Helper()
	d := p.Start(t, `node n1 is ready: api (\S+), raft \S+, gossip \S+, leader n1`,
		ServeArgs(dir, args...)...)
	ConnectTo(t, d.Addrs)
	return d
}
