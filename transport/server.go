// Package transport is the coordinator's gRPC API, leased.v1: it parses, refuses what can be
// refused before it is proposed, asks the Coordinator or forwards to the leader, and puts
// results into messages. It decides nothing.
//
// Every call ends by its deadline or after CallTimeout, with UNAVAILABLE if there is no better
// answer. Every response names the leader in a trailer.
//
// The Go API of this package may change in any release.
package transport

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/stats"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/autonomy"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// CallTimeout bounds a call that has no deadline, or a later one.
	CallTimeout = 5 * time.Second
	// maxStreams bounds the calls in progress on one connection. More wait at the client.
	maxStreams = 1024
	// helloTimeout bounds the handshake of a new connection. A server that stops waits for it.
	helloTimeout = 3 * time.Second
	// streamWindow and connWindow bound what a client may have sent that nobody has read yet, in
	// bytes: one request, and a few. gRPC's own windows grow to 16 MB each.
	streamWindow, connWindow = wire.MaxRequest, 4 * wire.MaxRequest
	// maxHeaders bounds the headers of a call, in bytes. gRPC's own bound is 16 MB.
	maxHeaders = 16 << 10
	// readBuffer is the memory that each connection keeps for reading, in bytes.
	readBuffer = 4 << 10
	// minPing is the shortest interval at which clients may probe an idle connection.
	minPing = 5 * time.Second
)

// Config is what a Server works with.
type Config struct {
	Coordinator Coordinator // required
	Cluster     Cluster     // required
	// DriftPPM is the cluster's rho, told to every holder: 0..lease.MaxMaxClockDriftPPM.
	DriftPPM int64
	// CallTimeout is the longest that a call may take; 0 means the constant CallTimeout.
	CallTimeout time.Duration
	// MaxCalls is how many calls a second one client may make; 0 means the constant MaxCalls.
	MaxCalls int
	// Watch begins to watch budgets; nil: nothing is pushed, and limiters learn of changes when they
	// next ask.
	Watch func(budgets []string) (Watch, error)
	// Backup freezes the state, as fsm.FSM.Backup does; nil: the server takes no backups.
	Backup func() (*fsm.Image, backup.Summary, error)
	// Waitlist queues the sessions that were denied; nil: they retry on their own timers.
	Waitlist *fsm.Waitlist
	// Screened is told of commands that the Waitlist answers without the log; nil: nobody is.
	Screened func([]fsm.Command, []fsm.Result)
	// Overview returns what the node shows a caller of the cluster, as JSON; nil: nothing.
	Overview func(by access.Grants, find string) ([]byte, error)
	// QueryOverview takes the place of Overview if it is set. It also gets the call's context.
	QueryOverview func(context.Context, OverviewQuery) ([]byte, error)
	// LogAge returns the age of the entries before an epoch, for the leader of that epoch. Nil: the
	// node reports none.
	LogAge func(epoch uint64) LogAge
	// Fingerprint returns a value that replicas share if they agree up to a log index, or "" if the
	// node has none for it. Any caller may read it. Nil: the node never has one.
	Fingerprint func(index uint64) string
	// Answered is told of each call, and of each on a stream, and how long it took; nil: nobody is.
	Answered func(method string, took time.Duration)
	// Credentials are how the connections of clients begin; nil: in plain text.
	Credentials credentials.TransportCredentials
	// AdminToken, if set, is required of each call except health checks, in wire.AdminTokenHeader or
	// wire.TokenHeader. Access control replaces it while it is enabled.
	AdminToken string
	// Log says who was refused for lack of rights, a few times for each reason; nil: nobody is told.
	Log *slog.Logger
	// Dial connects to another node's API for forwarding; nil means TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// ServerStats observes the calls that the server answers, and ForwardStats those that it
	// forwards to the leader. A node traces calls with them. Either may be nil.
	ServerStats, ForwardStats stats.Handler
}

// statsOptions returns the gRPC options that install the stats handlers.
func (c Config) statsOptions() (server grpc.ServerOption, forward grpc.DialOption) {
	server, forward = grpc.EmptyServerOption{}, grpc.EmptyDialOption{}
	if c.ServerStats != nil {
		server = grpc.StatsHandler(c.ServerStats)
	}
	if c.ForwardStats != nil {
		forward = grpc.WithStatsHandler(c.ForwardStats)
	}
	return server, forward
}

// Validate reports the first field that is out of its range.
func (c Config) Validate() error {
	switch {
	case c.Coordinator == nil:
		return errors.New("transport: Coordinator is nil")
	case c.Cluster == nil:
		return errors.New("transport: Cluster is nil")
	case c.DriftPPM < 0 || c.DriftPPM > lease.MaxMaxClockDriftPPM:
		return errors.New("transport: DriftPPM is out of range")
	case c.CallTimeout < 0:
		return errors.New("transport: CallTimeout is negative")
	case c.MaxCalls < 0:
		return errors.New("transport: MaxCalls is negative")
	}
	return nil
}

// Server serves the API. Its methods may be called from any goroutine.
type Server struct {
	coordinator permitted
	cluster     Cluster
	adminToken  string
	driftPPM    int64
	timeout     time.Duration
	watch       func(budgets []string) (Watch, error)
	waitlist    *fsm.Waitlist
	answered    func(method string, took time.Duration)
	stopping    chan struct{} // closed: streams end
	stopOnce    sync.Once
	grpc        *grpc.Server
	health      *health.Server
	peers       *peers
	replicas    *peers // for ReadFingerprint, so that it never evicts the connection to the leader
	fingerprint func(index uint64) string
	leaderWait  leaderWait
	tasks       tasks
	calls       atomic.Int64 // in progress
	rates       *rates
	open        *Room // calls, from their headers to their ends
	requests    *Room // under way: see checkRoom
	watches     *Room
	autonomy    autonomy.Table
	large       chan struct{} // taken by a call that reads much: see beginLarge. Size 1
}

// New returns a server that does not listen yet. Its health is NOT_SERVING until SetServing.
func New(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.CallTimeout == 0 {
		cfg.CallTimeout = CallTimeout
	}
	serverStats, forwardStats := cfg.statsOptions()
	s := &Server{
		coordinator: permitted{Coordinator: cfg.Coordinator, cluster: cfg.Cluster},
		cluster:     cfg.Cluster,
		adminToken:  cfg.AdminToken,
		driftPPM:    cfg.DriftPPM,
		timeout:     cfg.CallTimeout,
		watch:       cfg.Watch,
		waitlist:    cfg.Waitlist,
		answered:    cfg.Answered,
		stopping:    make(chan struct{}),
		large:       make(chan struct{}, 1),
		health:      health.NewServer(),
		peers:       newPeers(cfg.Dial, namesCluster{cfg.Cluster}, forwardStats),
		replicas:    newPeers(cfg.Dial, namesCluster{cfg.Cluster}),
		fingerprint: cfg.Fingerprint,
		leaderWait:  leaderWait{began: time.Now()},
		rates:       newRates(cmp.Or(cfg.MaxCalls, MaxCalls)),
		open:        NewRoom("open calls", maxOpen),
		requests:    NewRoom("requests in flight", maxRequests),
		watches:     NewRoom("budgets watched", maxWatched),
	}
	s.coordinator.rejections = &rejections{}
	if cfg.Waitlist != nil {
		s.coordinator.Coordinator = screened{cfg.Coordinator, cfg.Waitlist, cfg.Screened}
	}
	s.open.each, s.watches.each = clientOpen, clientWatched
	if cfg.Log != nil {
		s.coordinator.log = certs.NewQuietLog(cfg.Log)
	}
	s.grpc = grpc.NewServer(
		grpc.Creds(cfg.Credentials),
		grpc.MaxRecvMsgSize(wire.MaxRequest),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(helloTimeout),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.ReadBufferSize(readBuffer),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.InTapHandle(s.admit),
		serverStats,
		// A stopped server has no handler left that could still use the coordinator.
		grpc.WaitForHandlers(true),
		grpc.ChainUnaryInterceptor(s.timeCall, s.countCall, s.checkCall, s.checkRoom),
		grpc.ChainStreamInterceptor(s.countExchange, s.checkStream),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{
			MinTime:             minPing,
			PermitWithoutStream: true,
		}),
	)
	s.registerServices(cfg)
	s.SetServing(false)
	return s, nil
}

func (s *Server) registerServices(cfg Config) {
	leasedv1.RegisterAuditServer(s.grpc, &auditServer{Server: s})
	leasedv1.RegisterAutonomyServer(s.grpc, &autonomyServer{Server: s})
	leasedv1.RegisterLeasesServer(s.grpc, &leasesServer{Server: s})
	leasedv1.RegisterDecisionsServer(s.grpc, decisionsServer{Server: s})
	leasedv1.RegisterBudgetsServer(s.grpc, &budgetsServer{Server: s})
	leasedv1.RegisterClaimsServer(s.grpc, &claimsServer{Server: s})
	leasedv1.RegisterCreditsServer(s.grpc, &creditsServer{Server: s})
	leasedv1.RegisterDocumentsServer(s.grpc, &documentsServer{Server: s})
	leasedv1.RegisterDryRunServer(s.grpc, &dryRunServer{Server: s})
	leasedv1.RegisterKeysServer(s.grpc, &keysServer{Server: s})
	leasedv1.RegisterQueuesServer(s.grpc, &queuesServer{Server: s})
	leasedv1.RegisterSpendServer(s.grpc, newSpendServer(s))
	leasedv1.RegisterReservationsServer(s.grpc, &reservationsServer{Server: s})
	leasedv1.RegisterClusterServer(s.grpc,
		&clusterServer{Server: s, overview: cfg.overviewFunc(), logAge: cfg.LogAge})
	leasedv1.RegisterRecoveryServer(s.grpc,
		&recoveryServer{Server: s, freeze: cfg.Backup, backups: make(chan struct{}, maxBackups)})
	leasedv1.RegisterUsageServer(s.grpc, &usageServer{Server: s})
	leasedv1.RegisterShadowServer(s.grpc, &shadowServer{Server: s})
	leasedv1.RegisterVirtualKeysServer(s.grpc, &virtualKeysServer{Server: s})
	leasedv1.RegisterObjectOwnersServer(s.grpc, &virtualKeysServer{Server: s})
	leasedv1.RegisterObjectSecretsServer(s.grpc, &virtualKeysServer{Server: s})
	healthv1.RegisterHealthServer(s.grpc, healthServer{s.health, s.stopping})
}

// Serve accepts connections from lis until Stop or Kill, and closes lis. It returns nil after
// either.
func (s *Server) Serve(lis net.Listener) error {
	if s.waitlist != nil {
		s.tasks.begin(s.tellWaiting)
	}
	err := s.grpc.Serve(lis)
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// SetServing tells the health service whether a leader is known, for the server as a whole
// and for each service. It has no effect after Stop or Kill.
func (s *Server) SetServing(serving bool) {
	status := healthv1.HealthCheckResponse_NOT_SERVING
	if serving {
		status = healthv1.HealthCheckResponse_SERVING
		s.leaderWait.reset() // an idle node gets no call that would find this leader
	}
	s.health.SetServingStatus("", status)
	for name := range s.grpc.GetServiceInfo() {
		if name != healthv1.Health_ServiceDesc.ServiceName {
			s.health.SetServingStatus(name, status)
		}
	}
}

// NotServing turns the health to NOT_SERVING for good: balancers send no new calls.
func (s *Server) NotServing() { s.health.Shutdown() }
