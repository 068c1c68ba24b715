package transport

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestHandshakesThatNeverEnd: a connection that says nothing, or stops in the middle of its first
// message, is closed soon.
func TestHandshakesThatNeverEnd(t *testing.T) {
	authority, err := certs.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "n1")
	err = authority.Issue(dir, certs.Subject{
		Name: "n1", Cluster: certs.ClusterName("c"), Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	store, err := certs.Open(dir, true, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, gate := range []*certs.Gate{
		certs.NewGate(nil, false, slog.New(slog.DiscardHandler)),
		certs.NewGate(store, false, slog.New(slog.DiscardHandler)),
	} {
		// The begin of HTTP/2, and that of a TLS handshake of 512 bytes.
		for _, first := range []string{"", "PRI * HT", "\x16\x03\x01\x02\x00\x01\x00"} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeNode()
				s, err := New(Config{Coordinator: f, Cluster: f, Credentials: gate.Credentials()})
				if err != nil {
					t.Fatal(err)
				}
				_, dial := serveOn(t, s)
				conn, err := dial(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				if _, err := io.WriteString(conn, first); err != nil {
					t.Fatal(err)
				}
				_, err = io.Copy(io.Discard, conn)
				if took := time.Since(began); took > 2*helloTimeout || errors.Is(err, net.ErrClosed) {
					t.Errorf("after %q: closed after %s, %v", first, took, err)
				}
				_ = conn.Close()
			})
		}
	}
}

// TestLargeHeaders: a call may have some, as for its trace, and not the 16 MB that gRPC would take.
func TestLargeHeaders(t *testing.T) {
	_, c := serveFake(t)
	for size, want := range map[int]codes.Code{maxHeaders / 2: codes.OK, maxHeaders: codes.Internal} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "baggage", strings.Repeat("x", size))
		_, err := c.cluster.Status(ctx, &leasedv1.StatusRequest{})
		if status.Code(err) != want {
			t.Errorf("%d bytes: got %v, want %s", size, err, want)
		}
	}
}

// TestWatchesOfAThousandBudgets: a program that watched all there was on a thousand streams once
// took 200 MB of a node, and the others waited for a second. Now what it watches is counted.
func TestWatchesOfAThousandBudgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, s, c := watchable(t)
		s.watches.each = 3
		broken := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, "broken")
		two := &leasedv1.WatchRequest{Budgets: []string{"a", "b"}}
		if _, err := c.leases.Watch(broken, two); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		stream, err := c.leases.Watch(broken, two)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); reasonOf(err) != wire.ReasonNoRoom {
			t.Errorf("more than three: got %v, want to be told", err)
		}
		if _, err := c.leases.Watch(t.Context(), two); err != nil {
			t.Errorf("another program: %v", err)
		}
		synctest.Wait()
		if got := s.watches.Taken(); got != 4 {
			t.Errorf("%d budgets are watched, want 2 of each program", got)
		}
	})
}
