package daemon

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
)

// TestUnencryptedHTTP2: a client that began with HTTP/2 could not connect. One connection carries
// more requests than net/http's default of 250, and a shutdown waits for them.
func TestUnencryptedHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 260
		f := newFixture()
		f.Frontends[1].NewServer = func(context.Context, *client.Client) (Server, error) {
			return NewHTTPServer(f, f.Logger, EnableHTTP2), nil
		}
		d, began := f.start(t), time.Now()
		transport := &http.Transport{Protocols: new(http.Protocols),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return f.listeners[1].DialContext(ctx)
			}}
		transport.Protocols.SetUnencryptedHTTP2(true)
		conn, err := transport.NewClientConn(t.Context(), "http", "b:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for range requests {
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://b/", nil)
			go func() { _, _ = conn.RoundTrip(r) }() // it ends with the connection
			synctest.Wait()
		}
		if f.request(t); f.InFlight() != requests+1 {
			t.Errorf("got %d requests in flight, want %d and one with HTTP/1", f.InFlight(), requests)
		}
		if err := d.Wait(cancelled(t)); err != nil || time.Since(began) < drainDelay+drainTimeout {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}

// TestStopLast: a front end accepts requests while another one waits for its last request.
func TestStopLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.Frontends[1].StopLast = true
		d, done := f.start(t), make(chan error)
		f.request(t)
		go func() { done <- d.Wait(cancelled(t)) }()
		time.Sleep(drainDelay + drainTimeout/2) //nolint:forbidigo // in a synctest bubble
		if f.request(t); f.InFlight() != 2 {
			t.Errorf("got %d requests in flight, want 2", f.InFlight())
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		f.wantClosed(t)
	})
}
