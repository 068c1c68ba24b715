// Package agent serves the admission service over the network: the HTTP API, forward
// authentication, Envoy's rate limit service and ThrottleKit's protocol. It adds what those front
// ends share: TLS, health checks, metrics and configuration reloads.
//
// The Go API of this package may change in any release.
package agent

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/agent/internal/ignored"
	"github.com/leased-io/leased/agent/internal/throttlekit"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/node/daemon"
)

const (
	// The start waits this long for an embedded node, or for a remote cluster. An agent starts
	// without the remote one, and is not ready until that responds.
	embeddedStartTimeout = 30 * time.Second
	remoteStartTimeout   = 2 * time.Second
)

// Agent is the front ends of one process.
type Agent struct {
	config    Config
	frontends []daemon.Frontend
	sources   []*source
	metrics   *metrics
	gate      *overload.Gate
	draining  atomic.Bool

	overloadWarning, forbiddenWarning, fullWarning warning
	// stopTimeout is the daemon's DrainTimeout.
	stopTimeout time.Duration

	// These are set by Open. A front end without configuration is nil.
	client      *client.Client
	service     *admission.Service
	envoy       *envoy.Server
	throttleKit *throttlekit.Server
}

// New validates a configuration and reads its files. It starts nothing.
func New(c Config) (*Agent, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	a := &Agent{config: c, metrics: newMetrics(),
		gate: overload.NewGate(c.Admission.MaxWaiting + c.MaxPending)}
	fields := ignored.NewFields(c.Logger)
	a.config.Envoy.Ignored, a.config.ThrottleKit.Ignored = fields, fields
	a.metrics.registry.MustRegister(fields.Collector())
	a.addSources()
	for _, s := range a.sources {
		if err := s.load(); err != nil {
			return nil, err
		}
	}
	for _, l := range c.Listeners {
		tlsConfig, err := l.TLS.Config(c.Logger)
		if err != nil {
			return nil, err
		}
		a.frontends = append(a.frontends, daemon.Frontend{Name: l.Flag, Address: l.Address,
			MaxConnections: c.maxConnections(l.Kind), PeerTimeout: peerTimeout,
			NewServer: func(context.Context, *client.Client) (daemon.Server, error) {
				if l.Kind == GRPC {
					return a.newGRPCServer(tlsConfig), nil
				}
				return a.newHTTPServer(l, tlsConfig), nil
			}})
	}
	return a, nil
}

// Configure makes a daemon run the agent. The daemon must have a client, and its DrainTimeout must
// be set already.
func (a *Agent) Configure(d *daemon.Config) {
	d.Open, d.Frontends, a.stopTimeout = a.open, a.frontends, d.DrainTimeout
}

// InUse reports whether a started agent has waiters, held slots or open local reservations.
func (a *Agent) InUse() bool { return a.service.Waiting() > 0 || a.service.OpenHandles() > 0 }

func (a *Agent) open(
	ctx context.Context, d *daemon.Daemon, c *client.Client,
) (stop func(context.Context) error, err error) {
	config := a.config.Admission
	config.Logger = a.config.Logger
	if config.CallerPermission == "" && a.servesHTTPBeyondLoopback(d) {
		config.CallerPermission = authz.Lease
	}
	config.Client, config.Observe = c, a.observe
	if config.Offline, err = a.newOfflineClient(c); err != nil {
		return nil, err
	}
	if a.service, err = admission.New(config); err != nil {
		return nil, err
	}
	a.client = c
	if a.config.EnvoyDir != "" {
		a.envoy = envoy.New(a.service, a.config.Envoy, a.config.Logger)
	}
	if a.config.ThrottleKitFile != "" {
		a.throttleKit = throttlekit.New(a.service, a.config.ThrottleKit, a.config.Logger)
	}
	a.registerMetrics()
	a.openSources()
	// SIGHUP must not terminate an agent that waits for its cluster, or that has no files.
	reloader := daemon.NewReloader()
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var tasks sync.WaitGroup
	if config.Offline != nil {
		tasks.Go(func() { a.service.RunOffline(background) })
	}
	if err := a.storeAtStart(ctx, d); err != nil {
		cancel()
		tasks.Wait()
		reloader.Close()
		a.closeSources()
		return nil, errors.Join(err, a.service.Close(ctx))
	}
	if len(a.sources) > 0 {
		tasks.Go(func() { reloader.Run(background.Done(), pollInterval, a.reload) })
	}
	for _, s := range a.sources {
		tasks.Go(func() { s.syncer.Run(background) })
	}
	if a.throttleKit != nil {
		tasks.Go(func() { a.throttleKit.Run(background) })
	}
	return func(ctx context.Context) error {
		defer reloader.Close()
		cancel()
		tasks.Wait()
		a.chargeLateCosts(ctx)
		a.closeSources()
		if err := a.service.Close(ctx); err != nil { // the credits expire with their leases
			a.config.Logger.Warn("cannot return unused credits", "error", err)
		}
		return nil
	}, nil
}

// servesHTTPBeyondLoopback reports whether other hosts can reach the HTTP API, which is the only
// front end that can reset or define anything.
func (a *Agent) servesHTTPBeyondLoopback(d *daemon.Daemon) bool {
	for i, l := range a.config.Listeners {
		if tcp, isTCP := d.Addr(i).(*net.TCPAddr); l.Kind == HTTP && isTCP && !tcp.IP.IsLoopback() {
			return true
		}
	}
	return false
}

// storeAtStart writes the configuration's budgets to the cluster.
func (a *Agent) storeAtStart(ctx context.Context, d *daemon.Daemon) error {
	embedded, timeout := d.IsStandalone(), remoteStartTimeout
	if embedded {
		timeout = embeddedStartTimeout
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !embedded {
		ctx = waiting // only an embedded node must finish, which takes long with many keys
	} else if len(a.sources) > 0 {
		d.WaitForUpgrade(waiting)
	}
	for _, s := range a.sources {
		err := s.syncer.Store(ctx)
		for embedded && errors.Is(err, context.DeadlineExceeded) && waiting.Err() == nil {
			err = s.syncer.Store(ctx) // a report of claims times out long before the start does
		}
		if s.syncer.PreventsStart(err) && (embedded || !configsync.IsTemporary(err)) {
			return err
		}
	}
	return nil
}

// chargeLateCosts gives the costs that Envoy has reported a last chance, if there are any.
func (a *Agent) chargeLateCosts(ctx context.Context) {
	if a.envoy != nil {
		ctx, cancel := context.WithTimeout(ctx, maxAbortTime)
		defer cancel()
		a.envoy.Close(ctx)
	}
}

// ready returns nil if the agent should get traffic, and otherwise the reason.
func (a *Agent) ready(ctx context.Context) error {
	if a.draining.Load() {
		return errors.New("the agent is shutting down")
	}
	for _, s := range a.sources {
		if err := s.syncer.Ready(); err != nil {
			return err
		}
	}
	return a.service.Ready(ctx)
}
