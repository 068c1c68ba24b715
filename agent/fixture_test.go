package agent

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/memnet"
	"github.com/leased-io/leased/node/daemon"
)

func TestMain(m *testing.M) {
	// The first use of os/signal starts goroutines, which must not belong to a synctest bubble.
	daemon.NewReloader().Close()
	m.Run()
}

const (
	budgets = `budgets:
- {name: api, limits: [{metric: requests, amount: 2, per: 1m}]}
- {name: jobs, limits: [{metric: jobs, kind: slots, amount: 1, per: 1m}]}
`
	envoyRules = `domain: d
descriptors: [{key: k, rate_limit: {unit: day, requests_per_unit: 5}}]
`
	checkAPI   = `{"budget": "api"}`
	checkEnvoy = `{"domain": "d", "descriptors": [{"entries": [{"key": "k", "value": "v"}]}]}`
)

// fixture is an agent with in-memory listeners named http, grpc and metrics, in a synctest bubble.
type fixture struct {
	readsOnce  bool // the agent does not reload its files
	connBuffer int  // bytes that each connection allocates for each direction

	t       *testing.T
	cluster *clienttest.Coordinator
	config  Config
	daemon  daemon.Config
	options []client.Option // of the agent's client
	log     logBuffer

	agent     *Agent
	listeners map[string]*memnet.Listener
	transport *http.Transport
	stop      func() // shuts the agent down, and waits for that
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// inBubble runs a test with a fixture that has a budget file, and is not started.
func inBubble(t *testing.T, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator()
		t.Cleanup(cluster.Close)
		test(t, newFixture(t, cluster))
	})
}

func newFixture(t *testing.T, cluster *clienttest.Coordinator) *fixture {
	t.Helper()
	f := &fixture{t: t, cluster: cluster, config: DefaultConfig(), connBuffer: 1 << 20,
		listeners: map[string]*memnet.Listener{}}
	f.config.Logger = slog.New(slog.NewTextHandler(&f.log, nil))
	f.config.BudgetFiles = []string{write(t, filepath.Join(t.TempDir(), "b.yaml"), budgets)}
	f.config.Listeners = []Listener{{Address: "http", Kind: HTTP}, {Address: "grpc", Kind: GRPC},
		{Address: "metrics", Kind: Metrics}}
	f.daemon = daemon.Config{Logger: f.config.Logger, DrainTimeout: 3 * time.Second,
		NewClient: func([]string) (*client.Client, error) {
			return f.cluster.Client(f.options...), nil
		},
		Listen: func(_ context.Context, _, address string) (net.Listener, error) {
			f.listeners[address] = memnet.Listen(f.connBuffer)
			return f.listeners[address], nil
		}}
	// The tests of TLS and of shutdown need a new connection for each request.
	f.transport = &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			name, _, _ := strings.Cut(address, ":")
			return f.listeners[name].DialContext(ctx)
		}}
	return f
}

func (f *fixture) start() {
	f.t.Helper()
	must(f.t, f.tryStart())
}

func (f *fixture) tryStart() error {
	a, err := New(f.config)
	if err != nil {
		return err
	}
	for _, s := range a.sources {
		s.static = s.static || f.readsOnce
	}
	a.Configure(&f.daemon)
	f.agent = a
	d, err := daemon.Start(f.t.Context(), f.daemon)
	if err != nil {
		return err
	}
	f.stop = sync.OnceFunc(func() {
		stopped, cancel := context.WithCancel(context.Background())
		cancel()
		if err := d.Wait(stopped); err != nil {
			f.t.Errorf("shutdown: %v", err)
		}
	})
	f.t.Cleanup(f.stop)
	return nil
}

func (f *fixture) withEnvoy() {
	f.config.EnvoyDir = f.t.TempDir()
	write(f.t, filepath.Join(f.config.EnvoyDir, "d.yaml"), envoyRules)
}

// send sends a GET request, or a POST request if there is a body. The status is 0 after an error.
func (f *fixture) send(url, body string, headers ...string) (status int, text string) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	if strings.HasPrefix(url, "/") {
		url = "http://http" + url
	}
	r, err := http.NewRequestWithContext(f.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := f.transport.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(data)
}

// want checks the status of a response, and that its body contains part.
func (f *fixture) want(status int, part, url, body string, headers ...string) {
	f.t.Helper()
	if got, text := f.send(url, body, headers...); got != status || !strings.Contains(text, part) {
		f.t.Errorf("%s %.80s: got %d %.300s, want %d %s", url, body, got, text, status, part)
	}
}

func (f *fixture) wantMetric(line string) {
	f.t.Helper()
	f.want(http.StatusOK, "\n"+line+"\n", "/metrics", "")
}

// dial opens a connection to a listener, and sends text.
func (f *fixture) dial(listener, text string) net.Conn {
	f.t.Helper()
	conn, err := f.listeners[listener].Dial()
	must(f.t, err)
	f.t.Cleanup(func() { _ = conn.Close() })
	_, err = io.WriteString(conn, text)
	must(f.t, err)
	return conn
}

func (f *fixture) grpc(options ...grpc.DialOption) *grpc.ClientConn {
	f.t.Helper()
	conn, err := grpc.NewClient("passthrough:///grpc", append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return f.listeners["grpc"].DialContext(ctx)
		})}, options...)...)
	must(f.t, err)
	f.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
	synctest.Wait()
}
