package transport

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/internal/memnet"
)

// closeHookConn calls a function before it closes.
type closeHookConn struct {
	net.Conn
	onClose func()
}

func (c closeHookConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}

// TestPeersCloseOutsideLock: closing a connection to a stalled peer takes seconds. That happened
// under the lock, which blocked calls to all other peers, and hung tests in virtual time.
func TestPeersCloseOutsideLock(t *testing.T) {
	for name, drop := range map[string]func(*peers){
		"stop": (*peers).close,
		"eviction": func(p *peers) {
			for i := range maxPeers {
				_, _ = p.conn(strconv.Itoa(i))
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			listener, server := memnet.Listen(1<<16), grpc.NewServer()
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			var p *peers
			var unlocked atomic.Bool
			p = newPeers(func(ctx context.Context, _ string) (net.Conn, error) {
				conn, err := listener.DialContext(ctx)
				return closeHookConn{conn, func() {
					if p.mu.TryLock() {
						unlocked.Store(true)
						p.mu.Unlock()
					}
				}}, err
			}, namesCluster{})
			defer p.close()
			conn, err := p.conn("peer")
			if err != nil {
				t.Fatal(err)
			}
			conn.Connect()
			synctest.Wait()
			drop(p)
			if !unlocked.Load() {
				t.Errorf("%s: the connection was not closed, or closed under the lock", name)
			}
		})
	}
}
