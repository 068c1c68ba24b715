package httpbody

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/test/provider"
)

type wrappedWriter struct{ http.ResponseWriter }

func (w wrappedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// withRejectingServer runs a test with an unbuffered connection to a server that responds with 403
// without reading the body.
func withRejectingServer(t *testing.T, name string, test func(*testing.T, net.Conn)) {
	t.Helper()
	for _, duplex := range []bool{false, true} {
		reject := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if duplex {
				_ = http.NewResponseController(w).EnableFullDuplex()
			}
			w.WriteHeader(http.StatusForbidden)
			DiscardRequest(wrappedWriter{w}, r)
		})
		t.Run(fmt.Sprintf("%s/duplex=%t", name, duplex), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn, err := provider.Pipe(t, reject).DialContext(t.Context(), "", "")
				if err != nil {
					t.Fatal(err)
				}
				test(t, conn)
				_ = conn.Close()
				time.Sleep(time.Second) //nolint:forbidigo // in a bubble; net/http delays its close
			})
		})
	}
}

// wantRejection writes a request, and only then reads its response, as Python's clients do.
func wantRejection(t *testing.T, conn net.Conn, headers, body string, after time.Duration) {
	t.Helper()
	began := time.Now()
	_, err := fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: a\r\n%s\r\n\r\n%s", headers, body)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if took := time.Since(began); response.StatusCode != http.StatusForbidden || took != after {
		t.Errorf("got %s after %s, want 403 after %s", response.Status, took, after)
	}
}

func TestDiscardRequestDeliversTheResponse(t *testing.T) {
	data := strings.Repeat("x", 1<<20)
	for header, body := range map[string]string{
		"Content-Length: 1048576":    data,
		"Transfer-Encoding: chunked": "100000\r\n" + data + "\r\n0\r\n\r\n",
	} {
		withRejectingServer(t, header, func(t *testing.T, conn net.Conn) {
			wantRejection(t, conn, header, body, 0)
			time.Sleep(2 * discardTimeout) //nolint:forbidigo // in a synctest bubble
			wantRejection(t, conn, header+"\r\nConnection: close", body, 0)
		})
	}
}

func TestDiscardRequestClosesAStalledConnection(t *testing.T) {
	for _, header := range []string{"Content-Length: 999", "Transfer-Encoding: chunked"} {
		withRejectingServer(t, header, func(t *testing.T, conn net.Conn) {
			wantRejection(t, conn, header, "", discardTimeout)
			if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"); err == nil {
				t.Error("the server read the rest of the body as a request")
			}
		})
	}
}

func TestDiscardRequestSkipsUnsentAndHugeBodies(t *testing.T) {
	for name, headers := range map[string]string{
		"unsent": "Content-Length: 999\r\nExpect: 100-continue",
		"huge":   fmt.Sprint("Content-Length: ", maxDiscardBytes+1),
	} {
		withRejectingServer(t, name, func(t *testing.T, conn net.Conn) {
			wantRejection(t, conn, headers, "", 0)
		})
	}
}
