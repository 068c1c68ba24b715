package transport

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/leased-io/leased/internal/memnet"
)

// TestStopWithMuteConnection: a server stops though somebody has connected who says nothing, as one
// does who is out of reach since.
func TestStopWithMuteConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Config{Coordinator: newFakeNode(), Cluster: newFakeNode()})
		if err != nil {
			t.Fatal(err)
		}
		lis := memnet.Listen(1 << 10)
		served := make(chan error, 1)
		go func() { served <- s.Serve(lis) }()
		mute, err := lis.Dial()
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		began := time.Now()
		s.Kill()
		if took := time.Since(began); took > helloTimeout {
			t.Errorf("it took %s to stop, want at most %s", took, helloTimeout)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
		_ = mute.Close()
	})
}

// pausable is a client's end of a connection that reads nothing while it is paused.
type pausable struct {
	net.Conn
	paused <-chan struct{} // closed: it reads nothing any more, until it is closed
	closed chan struct{}
	once   sync.Once
}

func (p *pausable) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	select {
	case <-p.paused:
		<-p.closed
	default:
	}
	return n, err
}

func (p *pausable) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.Conn.Close()
}

// TestStopWithOpenStreams: somebody who watches the server's health, and somebody whose process is
// paused, once made every orderly stop take as long as it might.
func TestStopWithOpenStreams(t *testing.T) {
	for name, pause := range map[string]bool{"watcher": false, "paused watcher": true} {
		synctest.Test(t, func(t *testing.T) {
			s, err := New(Config{Coordinator: newFakeNode(), Cluster: newFakeNode()})
			if err != nil {
				t.Fatal(err)
			}
			lis := memnet.Listen(1 << 16)
			served := make(chan error, 1)
			go func() { served <- s.Serve(lis) }()
			paused := make(chan struct{})
			conn, err := grpc.NewClient("passthrough:///a",
				grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					c, err := lis.DialContext(ctx)
					return &pausable{Conn: c, paused: paused, closed: make(chan struct{})}, err
				}))
			if err != nil {
				t.Fatal(err)
			}
			watch, err := healthv1.NewHealthClient(conn).Watch(t.Context(), &healthv1.HealthCheckRequest{})
			if err == nil {
				_, err = watch.Recv()
			}
			if err != nil {
				t.Fatal(err)
			}
			if pause {
				close(paused)
			}
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			began := time.Now()
			s.Stop(ctx)
			if took := time.Since(began); took > time.Second {
				t.Errorf("%s: it took %s to stop", name, took)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
			if err := conn.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
