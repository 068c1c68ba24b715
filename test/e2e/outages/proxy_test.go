//go:build sdkclients

package outages

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// link is a TCP proxy in front of a node, which can be slow, hang, or refuse connections.
type link struct {
	t               *testing.T
	address, target string

	mu      sync.Mutex
	delay   time.Duration
	running chan struct{}      // closed unless the link hangs
	cancel  context.CancelFunc // closes the listener and its connections; nil while it is down
	workers sync.WaitGroup
}

func newLink(t *testing.T, address, target string) *link {
	l := &link{t: t, address: address, target: target, running: make(chan struct{})}
	l.heal()
	t.Cleanup(l.refuse)
	return l
}

// heal ends every fault.
func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.running:
	default:
		close(l.running)
	}
	if l.delay = 0; l.cancel != nil {
		return
	}
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(context.Background())
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", l.address)
	must(l.t, err)
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	l.workers.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			l.workers.Go(func() { l.forward(ctx, conn) })
		}
	})
}

func (l *link) refuse() {
	l.mu.Lock()
	if l.cancel != nil {
		l.cancel()
		l.cancel = nil
	}
	l.mu.Unlock()
	l.workers.Wait()
}

func (l *link) hang() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = make(chan struct{})
}

// slow delays everything that the node sends.
func (l *link) slow(delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = delay
}

func (l *link) forward(ctx context.Context, caller net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = caller.Close() })
	node, err := new(net.Dialer).DialContext(ctx, "tcp", l.target)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = node.Close() })
	l.workers.Go(func() {
		defer cancel()
		_, _ = io.Copy(node, caller)
	})
	for buffer := make([]byte, 1<<16); ; {
		n, err := node.Read(buffer)
		if err != nil || !l.pause(ctx) {
			return
		}
		if _, err := caller.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// pause waits as long as the present fault requires, and reports whether ctx is still alive.
func (l *link) pause(ctx context.Context) bool {
	l.mu.Lock()
	running, delay := l.running, l.delay
	l.mu.Unlock()
	select {
	case <-running:
		<-time.After(delay)
		return true
	case <-ctx.Done():
		return false
	}
}
