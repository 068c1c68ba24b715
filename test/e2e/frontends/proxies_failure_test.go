//go:build integration && sdkclients

package frontends

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

// fakeAgent responds with the status in the header Verdict, as an agent does.
func fakeAgent(w http.ResponseWriter, r *http.Request) {
	switch verdict := r.Header.Get("Verdict"); {
	case verdict == "":
	case verdict == "shed": // before the rule is read
		w.WriteHeader(http.StatusServiceUnavailable)
	case strings.Contains(r.URL.Path, "proxy=nginx"):
		w.Header().Set("X-Leased-Status", verdict)
		w.WriteHeader(http.StatusForbidden)
	case verdict == "429":
		w.WriteHeader(http.StatusTooManyRequests)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// application reports the size of the body, accepts upgrades, and crashes on request.
type application struct{ reached atomic.Int64 }

func (a *application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.reached.Add(1)
	size, _ := io.Copy(io.Discard, r.Body)
	w.Header().Set("Size", fmt.Sprint(size))
	switch {
	case r.URL.Path == "/crash":
		panic(http.ErrAbortHandler)
	case r.Header.Get("Upgrade") != "":
		conn, stream, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, stream)
	}
}

func serve(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// testFailOpen checks that the proxy fails open only if the agent does not respond.
func (p proxy) testFailOpen(t *testing.T) {
	app := &application{}
	agent := httptest.NewServer(http.HandlerFunc(fakeAgent))
	defer agent.Close()
	url := p.start(t, agent.Listener.Addr().String(), serve(t, app),
		slices.Concat(p.uploads, p.failOpen)...)
	upload := func(when string) {
		r := send("POST", url, strings.Repeat("x", 2_000_000))
		if r.StatusCode != http.StatusOK || r.Header.Get("Size") != "2000000" ||
			r.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: an upload %s: got %d %v", p.file, when, r.StatusCode, r.Header)
		}
	}
	upload("with the agent")
	if got := echoOverUpgrade(t, url); got != "ping\n" {
		t.Errorf("%s: a WebSocket: got %q", p.file, got)
	}
	if r := send("POST", url+"/crash", "x"); r.StatusCode != http.StatusBadGateway {
		t.Errorf("%s: the application crashes: got %d", p.file, r.StatusCode)
	}
	for range 4 { // more than max_fails
		for verdict, want := range map[string]int{"429": 429, "503": 503, "shed": 503} {
			r := get(url, "Verdict", verdict, "Origin", "https://app.example")
			if r.StatusCode != want || r.Header.Get("Access-Control-Allow-Origin") != "*" ||
				!strings.Contains(r.Header.Get("Access-Control-Expose-Headers"), "Retry-After") {
				t.Errorf("%s: the verdict %s: got %d %v", p.file, verdict, r.StatusCode, r.Header)
			}
		}
	}
	if got := app.reached.Load(); got != 3 {
		t.Errorf("%s: the application got %d requests, want 3", p.file, got)
	}
	agent.Close()
	for range 5 {
		upload("without the agent")
	}
}

// testHungAgent checks that the proxy stops waiting for an agent that never responds.
func (p proxy) testHungAgent(t *testing.T) {
	for want, edits := range map[int][]string{503: nil, 200: p.failOpen} {
		var asked atomic.Int64
		agent := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/livez" {
				asked.Add(1)
			}
			<-r.Context().Done()
		}))
		url := p.start(t, agent, serve(t, &application{}),
			slices.Concat(p.timeout, edits)...)
		var sent int64
		testcluster.Eventually(t, p.file+" stops asking the agent", func() bool {
			if got := get(url).StatusCode; got != want {
				t.Fatalf("%s: got %d, want %d", p.file, got, want)
			}
			sent++
			return sent > asked.Load()+2
		})
	}
}

// echoOverUpgrade upgrades a connection, sends a line and returns the line that comes back.
func echoOverUpgrade(t *testing.T, url string) string {
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n",
		"Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	reader := bufio.NewReader(conn)
	if r, err := http.ReadResponse(reader, nil); err != nil || r.StatusCode != 101 {
		return fmt.Sprint(r, err)
	}
	fmt.Fprintln(conn, "ping")
	line, _ := reader.ReadString('\n')
	return line
}
