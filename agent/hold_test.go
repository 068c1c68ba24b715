package agent

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/memnet"
	"github.com/leased-io/leased/node/daemon"
)

const acquireJob = `{"budget": "jobs"}`

// hold takes the slot of "jobs", and returns the response after its first line, and that line.
func (f *fixture) hold() (body io.ReadCloser, first string) {
	f.t.Helper()
	r, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, "http://http/v1/acquire",
		strings.NewReader(`{"budget": "jobs", "hold": true}`))
	must(f.t, err)
	response, err := f.transport.RoundTrip(r)
	must(f.t, err)
	first, err = bufio.NewReader(response.Body).ReadString('\n')
	if err != nil || response.Header.Get("Content-Type") != "application/x-ndjson" ||
		strings.Contains(first, "ttl_ms") {
		f.t.Fatalf("got %s %v %s: %v", response.Status, response.Header, first, err)
	}
	return response.Body, first
}

func (f *fixture) wantEnd(body io.Reader, heartbeats int, reason string) {
	f.t.Helper()
	rest, err := io.ReadAll(body)
	text := string(rest)
	if err != nil || !strings.HasPrefix(text, strings.Repeat("\n", heartbeats)) ||
		!strings.Contains(text, `"code":"expired"`) || !strings.Contains(text, reason) {
		f.t.Errorf("got %q, %v; want %d heartbeats and %s", text, err, heartbeats, reason)
	}
}

// serveHTTP2 serves the fixture's HTTP listener again, with HTTP/2, which needs TLS otherwise.
func (f *fixture) serveHTTP2() {
	l := memnet.Listen(1 << 20)
	server := &http.Server{Handler: f.agent.newMux(HTTP), ReadTimeout: readTimeout,
		WriteTimeout: 15 * time.Second}
	daemon.EnableHTTP2(server)
	go server.Serve(l) //nolint:errcheck // it ends with Close
	f.t.Cleanup(func() { _ = server.Close() })
	f.transport = &http.Transport{Protocols: new(http.Protocols),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return l.DialContext(ctx)
		}}
	f.transport.Protocols.SetUnencryptedHTTP2(true)
}

// TestHeldSlot: it outlasts the server's timeouts, the slot's TTL and a reload.
func TestHeldSlot(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		inBubble(t, func(t *testing.T, f *fixture) {
			if f.start(); http2 {
				f.serveHTTP2()
			}
			body, _ := f.hold()
			write(t, f.config.BudgetFiles[0], strings.Replace(budgets, "amount: 2", "amount: 3", 1))
			sleep(4 * time.Minute)
			f.want(200, `"limit":3`, "/v1/check", checkAPI)
			f.want(429, `"code":"denied"`, "/v1/acquire", `{"budget": "jobs", "hold": true}`)
			must(t, body.Close())
			sleep(time.Millisecond)

			body, first := f.hold()
			sleep(16 * time.Second)
			f.want(200, "", "/v1/release", "{"+first[strings.Index(first, `"id"`):])
			f.wantEnd(body, 3, "released")
			f.want(200, "", "/v1/acquire", acquireJob)
		})
	}
}

// A holder that did not read its heartbeats once lost its slot when the socket's buffer was full.
func TestHeldSlotWithAFullBuffer(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.daemon.Listen = func(_ context.Context, _, address string) (net.Listener, error) {
			f.listeners[address] = memnet.Listen(16)
			return f.listeners[address], nil
		}
		f.start()
		conn := f.dial("http", "POST /v1/acquire HTTP/1.1\r\nHost: a\r\nContent-Length: 29\r\n\r\n"+
			`{"budget":"jobs","hold":true}`)
		sleep(2 * time.Minute)
		f.want(429, "", "/v1/acquire", acquireJob)
		must(t, conn.Close())
		sleep(time.Millisecond)
		f.want(200, "", "/v1/acquire", acquireJob)
	})
}

// TestShutdownWithAHeldConnection: a holder that finishes in time frees its slot. Any other is told
// to stop, and its slot stays taken until the lease expires.
func TestShutdownWithAHeldConnection(t *testing.T) {
	for _, finishes := range []bool{true, false} {
		inBubble(t, func(t *testing.T, f *fixture) {
			f.start()
			body, _ := f.hold()
			var stopping sync.WaitGroup
			stopping.Go(f.stop)
			want := http.StatusOK
			if sleep(time.Second); finishes {
				must(t, body.Close())
			} else {
				f.wantEnd(body, 0, "shutting down")
				want = http.StatusTooManyRequests
			}
			stopping.Wait()
			f.start()
			f.want(want, "", "/v1/acquire", acquireJob)
		})
	}
}
