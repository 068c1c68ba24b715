package client

import (
	"errors"
	"log/slog"
	"maps"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport/wire"
)

// Default values and limits of the options.
const (
	// DefaultCallTimeout is the timeout of one attempt of an RPC. It is longer than a leader
	// election, so that a request that waits for one is not sent twice.
	DefaultCallTimeout = rpc.DefaultCallTimeout
	// DefaultUnavailableAfter is how long the cluster may be unresponsive before a limiter without
	// credits reports Unavailable.
	DefaultUnavailableAfter = time.Second
	// DefaultMaxInterruption is DefaultUnavailableAfter for callers that wait for credits. It
	// outlasts a leader election or a quick restart.
	DefaultMaxInterruption = 4 * time.Second
	// DefaultPatience is the timeout of Decide and related methods if their context has no deadline,
	// which is common for request contexts. UnavailableAfter can extend it.
	DefaultPatience = time.Second
	// DefaultRisk is the default Risk of an Estimator. It reserves enough for nine out of ten
	// requests.
	DefaultRisk = 9
	// DefaultReservationLifetime is how long a reservation may stay open by default. It exceeds the
	// longest streaming response of LLM providers.
	DefaultReservationLifetime = 15 * time.Minute
	// MaxReservations is the maximum number of open and waiting reservations on one limiter. Beyond
	// it, Reserve fails immediately with ErrOverloaded.
	MaxReservations = 2 * MaxWaiters
	// DefaultMaxKeys is the default maximum number of open keys in a KeyedLimiter. Each uses about
	// 3 KB of memory.
	DefaultMaxKeys = 100_000
	// MaxMaxKeys is the largest value of MaxKeys. It equals the session capacity of a cluster.
	MaxMaxKeys = 1_000_000
	// defaultForgetAfter is how long an idle key is kept. Reopening a key costs no extra request.
	defaultForgetAfter = time.Minute
)

// Option configures a Client.
type Option func(*options)

type options struct {
	callTimeout time.Duration
	driftPPM    int64
	clock       func() lease.Reading // nil: the process's clocks
	monotonic   bool                 // the wall clock is not read
	trace       *trace.Writer
	traceDir    traceDir
	traceTime   func(mono int64) int64
	logger      *slog.Logger
	dialOptions []grpc.DialOption
	tlsDir      string // empty: plain text
	tlsSystemCA bool
	tlsCluster  string
	token       rpc.Token
	regional    bool
	tracer      rpc.Tracer
}

// WithCallTimeout sets the timeout of one attempt of an RPC to the cluster, including connection
// setup. It must be positive. The default is DefaultCallTimeout.
func WithCallTimeout(d time.Duration) Option { return func(o *options) { o.callTimeout = d } }

// WithDrift sets this machine's max_clock_drift in parts per million: how far the rate of its
// monotonic clock may deviate from real time. The larger of this value and the cluster's is used.
// It must be in 0..lease.MaxMaxClockDriftPPM. The default is lease.DefaultMaxClockDriftPPM.
func WithDrift(ppm int64) Option { return func(o *options) { o.driftPPM = ppm } }

// WithClock replaces the process's clocks. The budget's guarantee holds only if Mono stays within
// the configured drift of real time. The clock is called with locks held, so it must not block.
func WithClock(clock func() lease.Reading) Option { return func(o *options) { o.clock = clock } }

// MonotonicOnly skips reading the wall clock, which is a third of the cost of a decision. Use it
// only on hosts that never suspend. On most systems the monotonic clock stops during a suspend, so
// leases that expired in the meantime would still be spent (R6).
func MonotonicOnly() Option { return func(o *options) { o.monotonic = true } }

// Regional makes the client's limiters keep serving while the cluster is unreachable, for as long
// as their budget's regional setting says and within its limits. It has no effect on other budgets.
// Use it in a few long-lived processes of each remote region: see docs/operations/regions.md.
func Regional() Option { return func(o *options) { o.regional = true } }

// WithTrace is like WithTraceDir, but records to a writer that the caller must close after closing
// the client. Together with WithClock, it requires WithTraceTime.
func WithTrace(w *trace.Writer) Option { return func(o *options) { o.trace = w } }

// WithTraceTime sets the conversion from a Reading's Mono to the trace's clock. By default the
// process's monotonic clock is compared with the trace's at the start, and again after a suspend.
func WithTraceTime(at func(mono int64) int64) Option {
	return func(o *options) { o.traceTime = at }
}

// WithLogger sets the logger. By default nothing is logged.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.logger = l } }

// WithTLS enables TLS to the nodes. The directory contains the trusted CAs in ca.crt, and the
// client certificate and key for mTLS in tls.crt and tls.key. The files are reloaded when they
// change. A node's certificate must match the dialed name or address, or be a member certificate:
// see docs/operations/tls.md. A client with a token needs only ca.crt if the nodes run with
// --tls-token-auth.
func WithTLS(dir string) Option { return func(o *options) { o.tlsDir = dir } }

// WithTLSSystemCA enables TLS with the system CAs and without a client certificate. A node's
// certificate must match the dialed host name. It cannot be combined with WithTLS.
func WithTLSSystemCA() Option { return func(o *options) { o.tlsSystemCA = true } }

// WithTLSCluster rejects nodes of other clusters that share the CA: a node's certificate must have
// the name leased-server.DOMAIN. By default the client expects the clusters that its own
// certificate is bound to, or any if it is bound to none.
func WithTLSCluster(domain string) Option { return func(o *options) { o.tlsCluster = domain } }

// WithToken authenticates the client with a token: see docs/operations/access-and-audit.md. The
// token is sent to other machines only over TLS; without TLS, requests to them fail with
// ErrNotAllowed.
func WithToken(token string) Option { return func(o *options) { o.token.Text = token } }

// WithTokenFile is like WithToken, but reads the token from a file. The file is reloaded when it
// changes, so that the token can be rotated without a restart.
func WithTokenFile(file string) Option { return func(o *options) { o.token.File = file } }

// TokenInPlainText allows sending the client's token without TLS. Use it only on trusted networks.
func TokenInPlainText() Option { return func(o *options) { o.token.InPlainText = true } }

// WithDialOptions adds gRPC dial options. Transport credentials among them replace those of
// WithTLS. Proxy environment variables are ignored: to use a proxy, add grpc.WithContextDialer.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(o *options) { o.dialOptions = append(o.dialOptions, opts...) }
}

func newOptions(opts []Option) (options, error) {
	o := options{
		callTimeout: DefaultCallTimeout,
		driftPPM:    lease.DefaultMaxClockDriftPPM,
		logger:      slog.New(slog.DiscardHandler),
	}
	for _, set := range opts {
		set(&o)
	}
	var problems []error
	if o.callTimeout <= 0 {
		problems = append(problems,
			rpc.Invalidf("call timeout is %s, must be greater than 0", o.callTimeout))
	}
	if err := wire.CheckDrift(o.driftPPM); err != nil {
		problems = append(problems, rpc.Invalidf("%w", err))
	}
	if o.trace != nil && o.clock != nil && o.traceTime == nil {
		problems = append(problems,
			rpc.Invalidf("WithTrace together with WithClock requires WithTraceTime"))
	}
	if o.trace != nil && o.traceDir.path != "" {
		problems = append(problems, rpc.Invalidf("WithTrace and WithTraceDir are mutually exclusive"))
	}
	if o.token.Text != "" && o.token.File != "" {
		problems = append(problems, rpc.Invalidf("WithToken and WithTokenFile are mutually exclusive"))
	}
	if o.logger == nil {
		problems = append(problems, rpc.Invalidf("the logger is nil"))
	}
	if o.monotonic && o.clock != nil {
		problems = append(problems,
			rpc.Invalidf("MonotonicOnly and WithClock are mutually exclusive"))
	}
	return o, joined(problems)
}

// LimiterOption configures a Limiter or a KeyedLimiter.
type LimiterOption func(*limiterOptions)

type limiterOptions struct {
	key              string
	labels           map[string]string
	priority         budget.Priority
	failOpen         bool
	own              []budget.Limit // within which it fails open; none: within none
	background       bool
	noPrefetch       bool
	noBurstReserve   bool
	failFast         bool
	unavailableAfter time.Duration
	maxInterruption  time.Duration

	reservationLifetime time.Duration

	// Only for Keyed.
	maxKeys     int
	forgetAfter time.Duration
	evictAfter  time.Duration
	maxKeysSet  bool
}

// WithKey selects the account of a keyed budget, such as a tenant, an API key or a model. It is
// equivalent to the label "key" in WithLabels.
func WithKey(key string) LimiterOption { return func(o *limiterOptions) { o.key = key } }

// WithLabels selects the accounts of a budget whose key consists of several labels (such as
// organization, team and API key), and of its ancestors. The labels must be exactly those of the
// key template, optionally plus those by which one of the budgets is shared.
func WithLabels(labels map[string]string) LimiterOption {
	return func(o *limiterOptions) { o.labels = maps.Clone(labels) }
}

// WithPriority sets the limiter's priority for the last credits of a shared budget:
// budget.PriorityHigh can also use the reserved share, and budget.PriorityLow leaves twice that
// share unused. It has no effect unless a budget configures sharing. The default is
// budget.PriorityNormal.
func WithPriority(p budget.Priority) LimiterOption {
	return func(o *limiterOptions) { o.priority = p }
}

// FailOpen makes the limiter admit requests during an outage, but never those that would be Denied,
// and never because of overload. These admissions are outside the budget's guarantee. They are
// counted in Status and, if the budget is known, marked in the trace. A limiter that is opened
// during an outage may not know the budget, and then admits any cost until the cluster responds.
func FailOpen() LimiterOption { return func(o *limiterOptions) { o.failOpen = true } }

// FailOpenWithin is like FailOpen, but applies local fallback limits, such as the process's share
// of the budget. Each allows an amount of a metric per period, starting at the first admission.
// Beyond these limits the verdict is Unavailable. Each limit needs a Metric, an Amount and a Per,
// and must be of KindWindow. With Keyed, the limits apply to each key, and evicting a key does not
// reset its usage.
func FailOpenWithin(limits ...budget.Limit) LimiterOption {
	return func(o *limiterOptions) { o.failOpen, o.own = true, limits }
}

// InBackground makes Limiter and Keyed return immediately and open the limiter in the background,
// so that a program can start while the cluster is unavailable or does not exist yet. Until the
// limiter is open, it behaves as in an outage: it follows FailOpen or FailOpenWithin, or the
// budget's policy (budget.Degraded) if the client knows it from another limiter. Otherwise the
// verdict is Pending, and later Unavailable. Status.Opening reports the condition while it lasts.
func InBackground() LimiterOption { return func(o *limiterOptions) { o.background = true } }

// WithoutPrefetch makes a limiter lease nothing before its first request, so that an unused one
// takes no credit from others. It keeps no burst reserve, and its first Allow is Pending.
func WithoutPrefetch() LimiterOption { return func(o *limiterOptions) { o.noPrefetch = true } }

// UnavailableAfter sets how long the cluster may respond to no request of the client before the
// limiter acts as in an outage: without credits, it fails open or reports Unavailable instead of
// Pending. It must not be negative. The default is DefaultUnavailableAfter, and
// DefaultMaxInterruption for callers that wait for credits.
func UnavailableAfter(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.unavailableAfter, o.maxInterruption = d, d }
}

// ReservationLifetime sets how long a reservation may stay open. A reservation that is not settled
// in time counts as fully used, and a warning is logged. The lifetime must be positive. The default
// is DefaultReservationLifetime.
func ReservationLifetime(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.reservationLifetime = d }
}

// MaxKeys sets the maximum number of open keys in a KeyedLimiter, which does not bound direct
// decisions. At the maximum, a new key evicts a key that holds no credits, or else the key that has
// been idle longest. If every key holds credits or has callers, and none has been idle for
// two seconds, the new key is rejected with TooManyKeys. The value must be in 1..MaxMaxKeys, and
// the default is DefaultMaxKeys. It applies only to Keyed.
func MaxKeys(n int) LimiterOption {
	return func(o *limiterOptions) { o.maxKeys, o.maxKeysSet = n, true }
}

// newLimiterOptions returns what opts set, and all that is wrong with it for any limiter.
func newLimiterOptions(opts []LimiterOption) (limiterOptions, []error) {
	o := limiterOptions{
		unavailableAfter: DefaultUnavailableAfter,
		maxInterruption:  DefaultMaxInterruption,
		maxKeys:          DefaultMaxKeys,
		forgetAfter:      defaultForgetAfter,
		evictAfter:       evictAfter,

		reservationLifetime: DefaultReservationLifetime,
	}
	for _, set := range opts {
		set(&o)
	}
	var problems []error
	if o.unavailableAfter < 0 {
		problems = append(problems, rpc.Invalidf("UnavailableAfter is %s, must be 0 or more",
			o.unavailableAfter))
	}
	if len(o.own) > 0 {
		own := budget.Budget{Name: "own", Limits: o.own}.Canonical()
		o.own = own.Limits
		if err := own.Validate(); err != nil {
			problems = append(problems, rpc.Invalidf("FailOpenWithin: %w", err))
		}
	}
	for _, limit := range o.own {
		if limit.Kind != budget.KindWindow || limit.Align != "" || limit.FirstHit {
			problems = append(problems, rpc.Invalidf(
				"FailOpenWithin: %s: must be of kind window, without align and first_hit", limit.Metric))
		}
	}
	if o.reservationLifetime <= 0 {
		problems = append(problems, rpc.Invalidf("reservation lifetime is %s, must be greater than 0",
			o.reservationLifetime))
	}
	return o, problems
}

// optionsOfOne returns the options of a Limiter.
func optionsOfOne(opts []LimiterOption) (limiterOptions, error) {
	o, problems := newLimiterOptions(opts)
	if o.maxKeysSet {
		problems = append(problems, rpc.Invalidf("MaxKeys applies only to Keyed"))
	}
	return o, joined(problems)
}

// optionsOfKeys returns the options of a KeyedLimiter.
func optionsOfKeys(opts []LimiterOption) (limiterOptions, error) {
	o, problems := newLimiterOptions(opts)
	if o.key != "" {
		problems = append(problems, rpc.Invalidf("key %q: Keyed serves all keys and does "+
			"not accept one", o.key))
	}
	if err := o.priority.Validate(); err != nil {
		problems = append(problems, rpc.Invalidf("%w", err))
	}
	if o.maxKeys < 1 || o.maxKeys > MaxMaxKeys {
		problems = append(problems, rpc.Invalidf("MaxKeys is %d, "+
			"must be in 1..%d", o.maxKeys, MaxMaxKeys))
	}
	return o, joined(problems)
}

// joined returns one error for all problems, or nil if there are none.
func joined(problems []error) error {
	if len(problems) == 0 {
		return nil
	}
	return rpc.Errorf("%w", errors.Join(problems...))
}

// account returns the accounts that the options choose.
func (o *limiterOptions) account() (account, error) {
	if err := o.priority.Validate(); err != nil {
		return account{}, rpc.Invalidf("%w", err)
	}
	if len(o.labels) == 0 {
		if err := budget.ValidateKey(o.key != "", o.key); err != nil {
			return account{}, rpc.Invalidf("%w", err)
		}
		return account{key: o.key, priority: o.priority}, nil
	}
	if _, both := o.labels["key"]; both && o.key != "" {
		return account{}, rpc.Invalidf(`WithKey and the label "key" are mutually exclusive`)
	}
	labels := maps.Clone(o.labels)
	if o.key != "" {
		labels["key"] = o.key
	}
	if err := budget.LabelsOf(labels).Validate(); err != nil {
		return account{}, rpc.Invalidf("%w", err)
	}
	return account{labels: labels, priority: o.priority}, nil
}
