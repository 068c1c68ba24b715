// Package rpc carries a client's calls to the coordinator.
//
// A Cluster has the connections: it chooses the node for each attempt of a call, follows the
// leader, and repeats a call until it is decided. A Batcher sends what the limiters of a client ask
// for, so that requests which come while a call is under way travel together; the batches to one
// node share a stream. A Watcher hears of budgets that were changed.
//
// A call is done, refused (a *Refusal: surely without effect) or undecided (an *Undecided: perhaps
// with effect, and worth another attempt).
package rpc

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"

	"github.com/leased-io/leased/client/internal/follow"
	"github.com/leased-io/leased/client/internal/outage"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// DefaultCallTimeout is the usual Config.CallTimeout.
const DefaultCallTimeout = 2 * time.Second

// Config says how to reach a cluster.
type Config struct {
	Endpoints   []string      // host:port or a gRPC target with a scheme; at least one
	CallTimeout time.Duration // of one attempt of one call, connecting included
	TLSDir      string        // has the client's certificates; empty: plain text
	Token       Token         // says who the client is
	Logger      *slog.Logger  // takes warnings about them, and about other clusters; may be nil
	DialOptions []grpc.DialOption
	// TLSSystemCA uses TLS with the system's CAs and no client certificate. It excludes TLSDir.
	TLSSystemCA bool
	// TLSCluster is the domain that the nodes' certificates must have; empty: see certs.Client.
	TLSCluster string
	// Notified takes the notices of nodes, which come on the stream of batches. It must not block.
	// Nil: they are dropped.
	Notified func(*leasedv1.Notice)
	// Interrupted is called when a stream that has carried responses ends, which ends its notices. It
	// must not block, and may be nil.
	Interrupted func()
	// Reconnected is called when a connection is ready again after an attempt has failed without it.
	// It must not block, and may be nil.
	Reconnected func()
	// Moved is called when the client has moved to another cluster. It may be nil.
	Moved func()
	// Detector takes the outcome of each attempt. It may be nil.
	Detector *outage.Detector
}

// Cluster has a client's connections: one for each endpoint and each member that it has reached,
// and one to a leader that is not among them. It is safe for concurrent use.
type Cluster struct {
	// Changes takes the changes that admin clients make. It is nil unless the connections have
	// limiters, and is set before their first use.
	Changes *ChangeTracker

	configured  []string // the endpoints, distinct and in order
	callTimeout time.Duration
	credentials *certs.Client
	dialOptions []grpc.DialOption
	token       *token // nil: it has none
	secured     bool   // the connections may well be encrypted
	notified    func(*leasedv1.Notice)
	interrupted func()
	reconnected func()
	moved       func()
	detector    *outage.Detector // may be nil
	log         *slog.Logger
	closed      chan struct{}
	// tasks are the streams, and the connections that are being closed. grpc takes up to five
	// seconds to close a connection whose other end reads nothing any more.
	tasks sync.WaitGroup

	identity    atomic.Pointer[identity] // is replaced under mu
	firstSurvey sync.Once
	surveyed    chan struct{} // is closed when the first survey is over
	suspect     chan struct{} // size 1: an attempt has failed since the last poll
	// reconnecting has the connections that watchReconnect waits for, as keys.
	reconnecting sync.Map

	mu        sync.Mutex
	endpoints endpoints
	byAddr    map[string]*grpc.ClientConn // nil once the cluster is closed
	decision  follow.Decision             // of the latest survey
	foreign   []string                    // where that has found other clusters
	asked     int                         // counts the questions for the leader: see another
	// undecided counts the answers since the last decision from nodes that named no leader.
	undecided int
}

// NewCluster prepares the connections. They are made when they are first used.
func NewCluster(config Config) (*Cluster, error) {
	c := &Cluster{
		callTimeout: config.CallTimeout,
		notified:    config.Notified,
		interrupted: config.Interrupted,
		reconnected: config.Reconnected,
		detector:    config.Detector,
		log:         cmp.Or(config.Logger, slog.New(slog.DiscardHandler)),
		closed:      make(chan struct{}),
		moved:       config.Moved,
		surveyed:    make(chan struct{}),
		suspect:     make(chan struct{}, 1),
		byAddr:      make(map[string]*grpc.ClientConn),
	}
	if c.notified == nil {
		c.notified = func(*leasedv1.Notice) {}
	}
	if c.moved == nil {
		c.moved = func() {}
	}
	c.identity.Store(&identity{replaced: make(chan struct{})})
	var err error
	if c.credentials, err = config.credentials(); err != nil {
		return nil, err
	}
	if c.token, err = config.Token.open(); err != nil {
		return nil, err
	}
	c.secured = config.TLSDir != "" || config.TLSSystemCA || len(config.DialOptions) > 0
	redial := grpcbackoff.Config{
		BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: redialMax,
	}
	c.dialOptions = append(wire.DialOptions(), grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: redial, MinConnectTimeout: config.CallTimeout,
	}), grpc.WithTransportCredentials(c.credentials))
	c.dialOptions = append(c.dialOptions, config.DialOptions...)

	addrs := slices.Compact(slices.Sorted(slices.Values(config.Endpoints)))
	if len(addrs) == 0 {
		return nil, Invalidf("no endpoints")
	}
	for _, addr := range addrs {
		cc, err := c.dial(addr)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.byAddr[addr] = cc
	}
	c.configured = addrs
	c.endpoints = endpoints{
		addrs:   addrs,
		working: addrs,
		last:    rand.N(len(addrs)), // spreads a fleet that starts at once
		avoid:   make(map[string]avoidance),
	}
	return c, nil
}

// credentials returns how connections begin.
func (c Config) credentials() (*certs.Client, error) {
	var store *certs.Store
	var err error
	switch {
	case c.TLSSystemCA && c.TLSDir != "":
		return nil, Invalidf("certificates: a TLS directory and the system CAs are mutually exclusive")
	case c.TLSSystemCA:
		store = certs.System()
	case c.TLSDir != "":
		store, err = certs.Open(c.TLSDir, false, cmp.Or(c.Logger, slog.New(slog.DiscardHandler)))
		if err != nil {
			return nil, Invalidf("certificates: %w", err)
		}
	case c.TLSCluster != "":
		return nil, Invalidf("TLS cluster %q: requires a TLS directory or the system CAs", c.TLSCluster)
	}
	credentials := certs.ForClient(store)
	if c.TLSCluster != "" {
		if err := certs.CheckDomain(c.TLSCluster); err != nil {
			return nil, Invalidf("TLS cluster %w", err)
		}
		credentials.ExpectCluster(c.TLSCluster)
	}
	return credentials, nil
}

// HasCredentials reports whether the client has a token or a certificate.
func (c *Cluster) HasCredentials() bool { return c.token != nil || c.credentials.HasCertificate() }

// CertificateExpiring reports whether a certificate of the client expires soon, or has expired.
func (c *Cluster) CertificateExpiring() bool { return c.credentials.Expiring() }

// CallTimeout returns how long one attempt of one call may take.
func (c *Cluster) CallTimeout() time.Duration { return c.callTimeout }

// notResolved are addresses with a scheme that people write before a host, and gRPC does not know.
var notResolved = regexp.MustCompile(`^(https?|grpcs?|tcp)://`)

// dial prepares a connection to the client's present cluster at addr.
func (c *Cluster) dial(addr string) (*grpc.ClientConn, error) {
	id := c.identity.Load()
	share := &streamInterceptor{
		goUntilClosed: c.goUntilClosed,
		notified: func(n *leasedv1.Notice) {
			id.generation.tagSessions(n)
			c.notified(n)
		},
		interrupted: c.interrupted,
		token:       c.token,
	}
	return c.newConn(addr, grpc.WithPerRPCCredentials(id),
		grpc.WithChainUnaryInterceptor(id.generation.tagCall, share.intercept, c.identifyCall),
		grpc.WithChainStreamInterceptor(c.identifyStream))
}

// newConn prepares a connection with the client's credentials.
func (c *Cluster) newConn(addr string, extra ...grpc.DialOption) (*grpc.ClientConn, error) {
	target := addr
	scheme, _, resolved := strings.Cut(addr, "://") // the user's choice of resolver
	if notResolved.MatchString(addr) {
		return nil, Invalidf("endpoint %q: want only host:port", addr)
	}
	if !resolved {
		if err := checkAddr(addr); err != nil {
			return nil, Invalidf("endpoint %q: %w", addr, err)
		}
		// The dialer resolves names, each time it connects: one address is one node.
		target = "passthrough:///" + addr
	}
	opts := slices.Concat(c.dialOptions, extra)
	if c.token != nil {
		opts = append(opts, grpc.WithPerRPCCredentials(tokenFor{c.token, addr}))
	}
	cc, err := grpc.NewClient(target, opts...)
	if err != nil {
		return nil, Invalidf("endpoint %q: %w", addr, err)
	}
	// Without a resolver for the scheme, gRPC takes all of it for a name.
	if resolved && !strings.EqualFold(scheme, strings.SplitN(cc.CanonicalTarget(), ":", 2)[0]) {
		cc.Close() //nolint:errcheck // it was never connected
		return nil, Invalidf("endpoint %q: there is no resolver for %q", addr, scheme)
	}
	return cc, nil
}

// choose returns the node to call now and the connection to it.
func (c *Cluster) choose() (string, *grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAddr == nil {
		return "", nil, ErrClosed
	}
	addr := c.endpoints.pick(time.Now())
	switch {
	case c.decision.Ambiguous != "":
		return "", nil, &Refusal{Err: ErrInvalid, Message: c.decision.Ambiguous}
	case c.decision.Refused: // an attempt at a silent address would count toward an outage
		return "", nil, &Undecided{Endpoint: c.foreign[0], Harmless: true, Busy: true,
			Cause: errReplaced}
	case c.byAddr[addr] == nil: // a leader that is not among the addresses
		cc, err := c.dial(addr)
		if err != nil {
			c.endpoints.failed(addr, time.Now())
			return "", nil, &Undecided{Endpoint: addr, Cause: err}
		}
		c.byAddr[addr] = cc
		c.connectAllLocked()
	}
	return addr, c.byAddr[addr], nil
}

// connectAllLocked prepares a connection to each address, and closes those to former members and
// leaders. Calls that are under way on them stay undecided and are sent again.
func (c *Cluster) connectAllLocked() {
	for addr, cc := range c.byAddr {
		if addr != c.endpoints.current && !slices.Contains(c.endpoints.addrs, addr) {
			c.hangUp(cc)
			delete(c.byAddr, addr)
		}
	}
	for _, addr := range c.endpoints.addrs {
		if c.byAddr[addr] != nil {
			continue
		}
		if cc, err := c.dial(addr); err == nil { // each address has been dialed before
			c.byAddr[addr] = cc
		}
	}
}

// Generation returns the client's present generation.
func (c *Cluster) Generation() Generation { return c.identity.Load().generation }

// goUntilClosed starts a goroutine that ends when its connection is closed. It reports false, and
// starts none, once the cluster is closed.
func (c *Cluster) goUntilClosed(do func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAddr != nil {
		c.tasks.Go(do)
	}
	return c.byAddr != nil
}

// hangUp closes a connection without waiting for it.
func (c *Cluster) hangUp(cc *grpc.ClientConn) {
	c.tasks.Go(func() {
		cc.Close() //nolint:errcheck // it fails only when closed already
	})
}

// answered notes that addr answered and named leader, which may be empty. It reports whether the
// next call goes to another node because of that.
func (c *Cluster) answered(addr, leader string) bool {
	if !c.mayFollow(leader) {
		leader = ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.endpoints.answered(addr, leader, time.Now())
}

// decided notes that a call was decided, so that there is a leader.
func (c *Cluster) decided() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endpoints.fruitless, c.undecided = 0, 0
}

// skip makes the next call go to another endpoint, though addr has answered. It reports whether
// there seems to be no leader: the answer before came to nothing as well.
func (c *Cluster) skip(addr string) (leaderless bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endpoints.skip(addr)
	c.undecided++
	return c.undecided >= min(2, len(c.endpoints.addrs))
}

// failed notes that addr did not answer. It reports whether there is another endpoint that nothing
// is known against.
func (c *Cluster) failed(addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.endpoints.failed(addr, time.Now())
}

// Leader returns the address that the next call goes to: the leader, once it is known. It is empty
// if the next call goes to whichever endpoint is next.
func (c *Cluster) Leader() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.endpoints.current
}

// Skip makes the next call go to another endpoint than Leader, which has answered but does not know
// what was asked.
func (c *Cluster) Skip() { c.skip(c.Leader()) }

// Closed returns a channel that is closed once the cluster is.
func (c *Cluster) Closed() <-chan struct{} { return c.closed }

// Close ends every call that is under way, and waits until all connections are closed. It must be
// called once.
func (c *Cluster) Close() {
	close(c.closed)
	c.mu.Lock()
	for _, cc := range c.byAddr {
		c.hangUp(cc)
	}
	c.byAddr = nil
	c.mu.Unlock()
	c.tasks.Wait()
}
