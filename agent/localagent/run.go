package localagent

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/leased-io/leased/node/daemon"
)

const (
	// checkInterval is how often the agent checks its use, its files and the size of its log.
	checkInterval = 500 * time.Millisecond
	// drainDelay is how long a client has to send its request after it has seen the ready file.
	drainDelay = 200 * time.Millisecond
)

// Agent is what an Instance needs of the agent that has started.
type Agent struct {
	// Addr is the address of the listener for ListenAddress.
	Addr      net.Addr
	Endpoints []string
	// InUse reports whether the agent has waiters, held slots or open reservations.
	InUse func() bool
}

// Wait is d.Wait for the daemon of a local agent. Run decides when its shutdown begins.
func (i *Instance) Wait(ctx context.Context, d *daemon.Daemon, a Agent) error {
	serving, shutDown := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() {
		defer cancel()
		stopped <- d.Wait(serving)
	}()
	var err error
	if n := d.Node(); n == nil || n.Err() == nil { // clients must not join a failed start
		err = i.Run(ctx, a)
	}
	shutDown()
	return errors.Join(err, <-stopped)
}

// Run announces the agent to clients, and returns when it should shut down: it is idle, a command
// has stopped it, its files were deleted, or ctx has ended. It must serve requests until then.
func (i *Instance) Run(ctx context.Context, a Agent) error {
	if err := i.announce(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	conns := make(chan net.Conn)
	var accepting sync.WaitGroup
	accepting.Go(func() { i.accept(ctx, conns) })
	defer accepting.Wait()
	defer i.control.Close()
	defer cancel()
	i.supervise(ctx, a, conns)
	return nil
}

// supervise serves commands one at a time, so none can join an agent that has decided to exit.
func (i *Instance) supervise(ctx context.Context, a Agent, conns <-chan net.Conn) {
	checks := time.NewTicker(checkInterval)
	defer checks.Stop()
	for usedAt := time.Now(); ; {
		select {
		case <-ctx.Done():
			i.drain()
			return
		case conn := <-conns:
			if exit := i.serveCommand(conn, a); exit {
				return
			}
		case <-checks.C:
			if isMissing(i.readyFile) || isMissing(i.cfg.Dir.socket(controlSocket)) ||
				!i.cfg.Loopback && isMissing(i.cfg.Dir.socket(agentSocket)) {
				i.cfg.Logger.Warn("the local agent exits because its files were deleted")
				i.drain()
				return
			}
			i.warn(i.cfg.Dir.rotateLog())
			if i.inFlight.Load() > 0 || a.InUse() || i.used.Swap(false) {
				usedAt = time.Now()
			} else if idle := i.cfg.IdleTimeout; idle > 0 && time.Since(usedAt) >= idle && i.tryDrain(a) {
				return
			}
		}
	}
}

func (i *Instance) accept(ctx context.Context, conns chan<- net.Conn) {
	for ctx.Err() == nil {
		conn, err := i.control.Accept()
		if err != nil {
			_ = pause(ctx) // the listener is closed, or the process is out of descriptors
			continue
		}
		select {
		case conns <- conn:
		case <-ctx.Done():
			_ = conn.Close()
		}
	}
}

func (i *Instance) serveCommand(conn net.Conn, a Agent) (exit bool) {
	defer conn.Close()
	var c command
	// After an error, the other side tries again.
	_ = conn.SetReadDeadline(time.Now().Add(controlTimeout))
	if json.NewDecoder(io.LimitReader(conn, maxControlBytes)).Decode(&c) != nil {
		return false
	}
	switch {
	case c == commandStop || isMissing(i.readyFile):
		i.drain()
		return true
	case c == commandStopUnused && i.tryDrain(a):
		return true
	case c == commandJoin:
		i.used.Store(true)
	}
	_ = json.NewEncoder(conn).Encode(i.status(a)) // it fits in the socket's buffer
	return false
}

func (i *Instance) announce() error { return os.WriteFile(i.readyFile, nil, 0o600) }

// drain makes the clients stop sending requests, and waits for those that are on their way.
func (i *Instance) drain() {
	_ = os.Remove(i.readyFile) // it may have been deleted
	time.Sleep(drainDelay)
}

// tryDrain drains an unused agent, and reports whether it is still unused. If not, it resumes.
func (i *Instance) tryDrain(a Agent) bool {
	if a.InUse() {
		return false
	}
	if i.drain(); i.inFlight.Load() == 0 && !a.InUse() {
		return true
	}
	i.warn(i.announce())
	return false
}

func (i *Instance) warn(err error) {
	if err != nil {
		i.cfg.Logger.Warn("cannot write to the state directory", "error", err)
	}
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, os.ErrNotExist)
}
