package localagent

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"

	"github.com/leased-io/leased/node"
)

// lockTimeout covers the commands that hold the agent's lock for a moment, to test it.
const lockTimeout = 2 * time.Second

// Config configures an Instance.
type Config struct {
	Dir    Dir
	Build  Build
	Logger *slog.Logger
	// IdleTimeout is how long the agent runs without being used. 0 makes it supervised: see Status.
	IdleTimeout time.Duration
	// Loopback serves the HTTP API on a TCP port, below a secret path. Python and Node.js cannot use
	// Unix sockets on Windows.
	Loopback bool
}

// Instance makes an agent the local agent of a directory.
type Instance struct {
	cfg       Config
	lock      *flock.Flock
	readyFile string
	secret    string // the path prefix for Config.Loopback
	control   net.Listener

	inFlight atomic.Int64
	used     atomic.Bool // a request has ended since the last idle check
}

// Open locks the directory, and removes what a killed agent has left. Call Close after the agent
// and its node have stopped.
func Open(ctx context.Context, c Config) (*Instance, error) {
	waiting, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock, err := c.Dir.lock(waiting, agentLock)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("a local agent already runs in %s", c.Dir.state)
	} else if err != nil {
		return nil, err
	}
	i := &Instance{cfg: c, lock: lock,
		readyFile: c.Dir.file(readyPrefix + rand.Text()), secret: "/" + rand.Text()}
	i.removeStaleFiles()
	if err = c.Dir.claimData(c.Build); err == nil {
		// Commands wait in the listener's backlog until Run accepts them.
		i.control, err = i.listen(ctx, controlSocket)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return i, nil
}

// Close lets another agent use the directory.
func (i *Instance) Close() error {
	_ = i.control.Close() // Run may have closed it
	return i.lock.Close()
}

// DataDir returns the data directory for the embedded node.
func (i *Instance) DataDir() string { return i.cfg.Dir.file("data") }

// IsolateNode configures the embedded node to use no TCP port.
func (i *Instance) IsolateNode(ctx context.Context, n *node.Config) (err error) {
	n.Isolation = &node.Isolation{}
	n.AdvertiseAPI = i.cfg.Dir.socketURL(nodeSocket)
	n.APIListener, err = i.listen(ctx, nodeSocket)
	return err
}

// ListenAddress returns the address for the HTTP API. Its listener must use Middleware.
func (i *Instance) ListenAddress() string {
	if i.cfg.Loopback {
		return "127.0.0.1:0"
	}
	return "unix:" + i.cfg.Dir.socket(agentSocket)
}

// Middleware tracks requests for the idle timeout, and checks the secret of Config.Loopback.
func (i *Instance) Middleware(next http.Handler) http.Handler {
	if i.cfg.Loopback {
		next = http.StripPrefix(i.secret, next)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		prefix := r.URL.Path[:min(len(r.URL.Path), len(i.secret))]
		if i.cfg.Loopback && subtle.ConstantTimeCompare([]byte(prefix), []byte(i.secret)) != 1 {
			http.NotFound(w, r)
			return
		}
		if !strings.HasSuffix(r.URL.Path, "/v1/claim") { // idle clients send these too
			i.inFlight.Add(1)
			defer i.inFlight.Add(-1)
			defer i.used.Store(true)
		}
		next.ServeHTTP(w, r)
	})
}

func (i *Instance) status(a Agent) Status {
	d := i.cfg.Dir
	s := Status{Build: i.cfg.Build, PID: os.Getpid(), URL: d.socketURL(agentSocket),
		Endpoint: strings.Join(a.Endpoints, ","), StateDir: d.state, Log: d.file(logFile),
		ReadyFile: i.readyFile, Supervised: i.cfg.IdleTimeout == 0}
	if i.cfg.Loopback {
		s.URL = "http://" + a.Addr.String() + i.secret
	}
	return s
}

func (i *Instance) listen(ctx context.Context, name string) (net.Listener, error) {
	return Listen(ctx, "unix", i.cfg.Dir.socket(name))
}

// removeStaleFiles ignores errors: listening reports a socket that it could not remove.
func (i *Instance) removeStaleFiles() {
	d := i.cfg.Dir
	entries, _ := os.ReadDir(d.path)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), readyPrefix) {
			_ = os.Remove(d.file(entry.Name()))
		}
	}
	for _, name := range []string{controlSocket, agentSocket, nodeSocket} {
		_ = os.Remove(d.socket(name))
	}
}
