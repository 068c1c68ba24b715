package agent

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/agent/internal/throttlekit"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/browserguard"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/listenpolicy"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/node/daemon"
)

const (
	// DefaultMaxKeys and forgetKeysAfter bound the memory for keys, which take about 3 KB each. The
	// cluster has the counts, so a key that is not in memory only costs a round trip.
	DefaultMaxKeys  = 16_384
	forgetKeysAfter = time.Second
	// DefaultMaxConnections is the least bound of a gRPC listener without Config.MaxConnections.
	DefaultMaxConnections = 16_384
	// maxLimiters is as many as a cluster has budgets, so that no configured rule is evicted.
	maxLimiters = 10_000
	// maxBlockedRequests bounds MaxWaiting and MaxPending, at hundreds of gigabytes.
	maxBlockedRequests = 10_000_000
	// nodeMaxWaiting bounds the waiting requests of a node's HTTP API. A node has more memory than
	// a sidecar.
	nodeMaxWaiting = 16_384
)

// Listener is one address of an agent.
type Listener struct {
	// Flag names the listener in errors.
	Flag    string
	Address string
	Kind    ListenerKind
	TLS     daemon.TLSFiles
	// Middleware wraps the handler of an HTTP listener. It may be nil.
	Middleware func(http.Handler) http.Handler
}

// ListenerKind is the protocol of a listener.
type ListenerKind uint8

// The protocols.
const (
	HTTP    ListenerKind = iota // the HTTP front ends, health checks and metrics
	GRPC                        // the gRPC front ends and health checks
	Metrics                     // only health checks and metrics
)

// Config configures an agent. Start from DefaultConfig.
type Config struct {
	Logger    *slog.Logger
	Listeners []Listener
	// MaxConnections bounds the connections of each listener. With 0, the bounds follow from how
	// many requests may block.
	MaxConnections int
	// MaxPending is how many requests may block besides Admission.MaxWaiting. They can wait only
	// for the cluster's response, so long waits do not keep new keys from being decided.
	MaxPending int
	// AllowedHosts are the names of a loopback listener besides localhost and IP addresses.
	AllowedHosts []string
	// MaxConnectionAge makes gRPC clients reconnect, so that they find new agents. 0 means never.
	MaxConnectionAge time.Duration
	// Admission configures the service, except for its Client, Offline and Observe. If its
	// CallerPermission is empty, that is authz.Lease for an HTTP listener beyond loopback.
	Admission admission.Config

	// The files are read at the start, and again whenever they change.
	BudgetFiles     []string
	EnvoyDir        string
	ThrottleKitFile string
	// Source names the files of one service. If it is empty, their paths do.
	Source string

	Envoy       envoy.Settings
	ThrottleKit throttlekit.Settings
}

// DefaultConfig returns a configuration without listeners and files.
func DefaultConfig() Config {
	c := Config{Logger: slog.Default(), MaxPending: defaultMaxPending,
		Admission:   admission.DefaultConfig(nil),
		ThrottleKit: throttlekit.Settings{LeaseMargin: 100 * time.Millisecond},
		Envoy: envoy.Settings{LimitHeader: "RateLimit-Limit", ResetHeader: "RateLimit-Reset",
			RemainingHeader: "RateLimit-Remaining", NearLimitRatio: 0.8}}
	c.Admission.MaxKeys, c.Admission.ForgetKeysAfter = DefaultMaxKeys, forgetKeysAfter
	c.Admission.MaxLimiters, c.Admission.MaxWaiting = maxLimiters, defaultMaxWaiting
	return c
}

// NodeConfig returns the configuration with which a node serves the HTTP front ends on a listener.
// With TLS, the node's own client has every permission, so each caller needs a token.
func NodeConfig(n *node.Config, l Listener) Config {
	c := DefaultConfig()
	if n.TLSDir != "" {
		l.TLS.Cert = filepath.Join(n.TLSDir, certs.CertFile)
		l.TLS.Key = filepath.Join(n.TLSDir, certs.KeyFile)
		c.Admission.RequireToken = true
	}
	c.Listeners, c.AllowedHosts = []Listener{l}, n.AllowedHosts
	c.Admission.MaxWaiting = nodeMaxWaiting
	return c
}

// Validate returns the first invalid setting. The message begins with the name of its field.
func (c *Config) Validate() error {
	switch waiting := c.Admission.MaxWaiting; {
	case c.MaxConnections < 0:
		return fmt.Errorf("MaxConnections is %d: it must not be negative", c.MaxConnections)
	case waiting < 1 || waiting > maxBlockedRequests:
		return fmt.Errorf("MaxWaiting is %d: it must be in 1..%d", waiting, maxBlockedRequests)
	case c.MaxPending < 0 || c.MaxPending > maxBlockedRequests:
		return fmt.Errorf("MaxPending is %d: it must be in 0..%d", c.MaxPending, maxBlockedRequests)
	}
	if err := browserguard.ValidateHosts(c.AllowedHosts); err != nil {
		return fmt.Errorf("AllowedHosts %w", err)
	}
	return cmp.Or(c.Admission.Validate(), c.ThrottleKit.Validate())
}

// PolicyListeners describes the listeners to the listener policy. The cluster's access control
// alone does not count as authentication, because it can be disabled while the agent runs.
func (c *Config) PolicyListeners() (listeners []listenpolicy.Listener) {
	for _, l := range c.Listeners {
		if l.Kind != Metrics {
			listeners = append(listeners, listenpolicy.Listener{Name: l.Flag, Address: l.Address,
				Authenticated: c.Admission.RequireToken || l.TLS.ClientCA != "",
				Remedy: "set --require-token with --token-file and access control, or --tls-ca " +
					"with --tls-cert and --tls-key"})
		}
	}
	return listeners
}
