package daemon

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/internal/memnet"
)

const unsentBody = "Connection: close\r\nContent-Length: 999"

// withRejectingServer runs a test with a connection to a server that responds with 403. The server
// reads only the bodies of requests with the header Read.
func withRejectingServer(t *testing.T, name string, test func(*testing.T, Server, net.Conn)) {
	t.Helper()
	reject := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Read") != "" {
			_, _ = io.Copy(io.Discard, r.Body)
		}
		w.WriteHeader(http.StatusForbidden)
	})
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			server := NewMetricsServer(reject, slog.New(slog.DiscardHandler))
			listener := memnet.Listen(1 << 16)
			go func() { _ = server.Serve(listener) }()
			conn, err := listener.Dial()
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				_ = conn.Close()
				if err := server.Shutdown(t.Context()); err != nil {
					t.Error(err)
				}
			}()
			test(t, server, conn)
		})
	})
}

// wantRejection writes a request, and only then reads its response, as Python's clients do.
func wantRejection(t *testing.T, conn net.Conn, headers, body string) {
	t.Helper()
	_, err := fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: a\r\n%s\r\n\r\n%s", headers, body)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("got %s, want 403", response.Status)
	}
	synctest.Wait()
}

func wantCloseAt(t *testing.T, conn net.Conn, want time.Time) {
	t.Helper()
	if _, err := io.ReadAll(conn); err != nil || !time.Now().Equal(want) {
		t.Errorf("the connection closed %s late, with error %v", time.Since(want), err)
	}
}

func TestLingerDeliversTheResponse(t *testing.T) {
	data := strings.Repeat("x", 1<<20)
	for name, c := range map[string]struct{ headers, body string }{
		"keep-alive": {"Content-Length: 1048576", data},
		"close":      {"Content-Length: 1048576\r\nConnection: close", data},
		"expect":     {"Content-Length: 1048576\r\nExpect: 100-continue", data},
		"chunked":    {"Transfer-Encoding: chunked", "100000\r\n" + data + "\r\n0\r\n\r\n"},
	} {
		withRejectingServer(t, name, func(t *testing.T, _ Server, conn net.Conn) {
			wantRejection(t, conn, c.headers, c.body)
		})
	}
}

func TestLingerIsBounded(t *testing.T) {
	withRejectingServer(t, "stalled", func(t *testing.T, _ Server, conn net.Conn) {
		began := time.Now()
		if wantRejection(t, conn, unsentBody, ""); time.Since(began) != 0 {
			t.Errorf("the response took %s", time.Since(began))
		}
		wantCloseAt(t, conn, began.Add(lingerIdleTimeout))
	})
	withRejectingServer(t, "slow", func(t *testing.T, _ Server, conn net.Conn) {
		began := time.Now()
		wantRejection(t, conn, unsentBody, "")
		for at := time.Second; at < lingerTimeout; at += time.Second {
			time.AfterFunc(at, func() { _, _ = io.WriteString(conn, "x") })
		}
		wantCloseAt(t, conn, began.Add(lingerTimeout))
	})
	// The server is still waiting for this body, so Shutdown makes the first call of Close.
	withRejectingServer(t, "aborted", func(t *testing.T, s Server, conn net.Conn) {
		began := time.Now()
		wantRejection(t, conn, "Connection: close\r\nTransfer-Encoding: chunked", "")
		if err := s.Shutdown(cancelled(t)); err != nil {
			t.Error(err)
		}
		wantCloseAt(t, conn, began)
		synctest.Sleep(time.Second) // net/http's goroutine sleeps after an incomplete body
	})
}

func TestNoLingerAfterACompleteRequest(t *testing.T) {
	withRejectingServer(t, "read", func(t *testing.T, _ Server, conn net.Conn) {
		wantRejection(t, conn, "Read: 1\r\nConnection: close\r\nContent-Length: 1", "x")
		wantCloseAt(t, conn, time.Now())
	})
	withRejectingServer(t, "idle", func(t *testing.T, s Server, conn net.Conn) {
		began := time.Now()
		wantRejection(t, conn, "Content-Length: 1", "x")
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		wantCloseAt(t, conn, began)
	})
}

func TestNoLingerForHTTP2(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("x"))
	if r.ProtoMajor = 2; mayHaveUnreadBody(r) {
		t.Error("one stream makes its connection linger")
	}
}

// recordingConn records the calls of methods that only sockets have.
type recordingConn struct {
	net.Conn
	calls []string
}

func (c *recordingConn) CloseWrite() error {
	c.calls = append(c.calls, "CloseWrite")
	return nil
}

func (c *recordingConn) SetLinger(seconds int) error {
	c.calls = append(c.calls, fmt.Sprint("SetLinger ", seconds))
	return nil
}

func TestLingerReachesTheSocketBelowTLS(t *testing.T) {
	client, server := net.Pipe()
	_ = client.Close()
	socket := &recordingConn{Conn: server}
	conn := &lingerConn{Conn: socket, aborted: t.Context()}
	secure := tls.Server(conn, nil)
	setUnread(secure, true)
	_ = conn.SetLinger(0)
	_ = secure.Close()
	if want := []string{"SetLinger 0", "CloseWrite"}; !slices.Equal(socket.calls, want) {
		t.Errorf("got calls %q, want %q", socket.calls, want)
	}
}
