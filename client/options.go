package client

import (
	"errors"
	"log/slog"
	"maps"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client/internal/inside"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/sizing"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport/wire"
)

// Defaults of the options.
const (
	// DefaultCallTimeout bounds one attempt of one call: longer than an election, so that a
	// request that waits one out is not sent twice.
	DefaultCallTimeout = rpc.DefaultCallTimeout
	// DefaultUnavailableAfter is how long the coordinator may be silent before a limiter
	// without credits says so.
	DefaultUnavailableAfter = time.Second
	// DefaultPatience bounds how long Decide and its kin wait if their context has no deadline, as
	// that of a request often has none. UnavailableAfter may make it longer.
	DefaultPatience = time.Second
)

// Option sets up a Client.
type Option func(*options)

type options struct {
	callTimeout time.Duration
	driftPPM    int64
	clock       func() lease.Reading // nil: the process's clocks
	monotonic   bool                 // the wall clock is not read
	trace       *trace.Writer
	traceTime   func(mono int64) int64
	logger      *slog.Logger
	dialOptions []grpc.DialOption
	tlsDir      string // empty: plain text
	tlsSystemCA bool
	tlsCluster  string
	token       rpc.Token
	unaryCalls  bool
	observer    func(Event) // nil: nobody is told
	tracer      inside.Tracer
}

// WithCallTimeout bounds one attempt of one call to the coordinator, connecting included.
// Default DefaultCallTimeout; above zero.
func WithCallTimeout(d time.Duration) Option { return func(o *options) { o.callTimeout = d } }

// WithDrift sets max_clock_drift of this machine in parts per million: how far the rate of its
// monotonic clock may stray from real time. The larger of it and the cluster's is used.
// Default lease.DefaultMaxClockDriftPPM; 0..lease.MaxMaxClockDriftPPM.
func WithDrift(ppm int64) Option { return func(o *options) { o.driftPPM = ppm } }

// WithClock replaces the process's clocks. The bound on admissions holds only if Mono runs
// within the drift of real time. It is called with locks held, so it must not block.
func WithClock(clock func() lease.Reading) Option { return func(o *options) { o.clock = clock } }

// MonotonicOnly leaves out reading the wall clock, which is a third of what a decision costs. It is
// for hosts that never suspend: on most systems the monotonic clock stands still during a suspend,
// so that leases which ended meanwhile would still be spent (R6).
func MonotonicOnly() Option { return func(o *options) { o.monotonic = true } }

// WithTrace records what the client's limiters do. The writer stays the caller's to close,
// after the client. With WithClock, WithTraceTime is needed too.
func WithTrace(w *trace.Writer) Option { return func(o *options) { o.trace = w } }

// WithTraceTime converts a Reading's Mono to the time of the trace's clock. The default compares
// the process's monotonic clock with the trace's once: they are the same clock.
func WithTraceTime(at func(mono int64) int64) Option {
	return func(o *options) { o.traceTime = at }
}

// WithLogger sets the log. Default: none.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.logger = l } }

// WithObserver has o told what the client's limiters do: how long callers wait, what is used, how
// reservations are settled, and what is owed. It is called from one goroutine, in order. A slow one
// misses events, and one that panics or hangs delays no decision.
func WithObserver(o func(Event)) Option { return func(to *options) { to.observer = o } }

// WithTLS has the client speak TLS with the nodes. The directory has the CAs that it trusts, in
// ca.crt, and its own certificate and key, in tls.crt and tls.key. The files are read again when
// they change. A node's certificate must be for the name or address that it is called by, or be
// that of a member: see docs/tls.md. A client with a token needs only ca.crt if the nodes run with
// --tls-token-auth.
func WithTLS(dir string) Option { return func(o *options) { o.tlsDir = dir } }

// WithTLSSystemCA uses TLS with the system's CAs and without a client certificate. A node's
// certificate must have the host name that the client dials. It excludes WithTLS.
func WithTLSSystemCA() Option { return func(o *options) { o.tlsSystemCA = true } }

// WithTLSCluster rejects nodes of other clusters that share the CA: a node's certificate must have
// the name leased-server.DOMAIN. By default the client expects the clusters that its own
// certificate is bound to, or any if it is bound to none.
func WithTLSCluster(domain string) Option { return func(o *options) { o.tlsCluster = domain } }

// WithToken has the client show a token, by which the cluster knows it: see docs/access.md. The
// token is sent to other machines by TLS only, or all calls there fail with ErrNotAllowed.
func WithToken(token string) Option { return func(o *options) { o.token.Text = token } }

// WithTokenFile is WithToken with the token that a file has. It is read again when it changes, so
// that a token can be replaced while the program runs.
func WithTokenFile(file string) Option { return func(o *options) { o.token.File = file } }

// TokenInPlainText lets the client's token travel in plain text, for networks that nobody else is
// on.
func TokenInPlainText() Option { return func(o *options) { o.token.InPlainText = true } }

// WithDialOptions adds gRPC dial options; transport credentials among them replace those of
// WithTLS. Proxies that the environment names are not used: to go through one, add
// grpc.WithContextDialer.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(o *options) { o.dialOptions = append(o.dialOptions, opts...) }
}

// WithUnaryCalls sends every call by itself. By default the calls that open sessions, acquire and
// give back share one stream to a node that knows streams, unless they have metadata of their own.
func WithUnaryCalls() Option { return func(o *options) { o.unaryCalls = true } }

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

// Defaults and bounds of the options of a KeyedLimiter.
const (
	// DefaultMaxKeys is how many keys a KeyedLimiter has at a time: at about 3 KB each, what fits
	// any process that has as many users.
	DefaultMaxKeys = 100_000
	// MaxMaxKeys is the most that MaxKeys may be: as many sessions as a cluster has place for.
	MaxMaxKeys = 1_000_000
	// DefaultForgetAfter is how long a key is remembered that nobody uses. It gave its credits back
	// long before, and to open it again costs a tenth of a call.
	DefaultForgetAfter = time.Minute
	// leastForgetAfter keeps a key that is used now and then from being opened anew each time.
	leastForgetAfter = time.Second
)

// LimiterOption sets up a Limiter or a KeyedLimiter.
type LimiterOption func(*limiterOptions)

type limiterOptions struct {
	key              string
	labels           map[string]string
	priority         budget.Priority
	failOpen         bool
	own              []budget.Limit // within which it fails open; none: within none
	background       bool
	unavailableAfter time.Duration
	sizing           *sizing.Config // nil: the holder goes by the demand it has seen

	reservationLifetime time.Duration

	// Only for Keyed.
	maxKeys     int
	forgetAfter time.Duration
	keysSet     bool // one of these was set
}

// WithKey chooses the account of a keyed budget: a tenant, an API key, a model. It is the label
// "key" of WithLabels.
func WithKey(key string) LimiterOption { return func(o *limiterOptions) { o.key = key } }

// WithLabels chooses the accounts of a budget whose key is made of several labels, and of those
// above it: the organisation, the team, the API key. They are exactly the labels of its template,
// and perhaps those that one of the budgets is shared by.
func WithLabels(labels map[string]string) LimiterOption {
	return func(o *limiterOptions) { o.labels = maps.Clone(labels) }
}

// WithPriority says how the limiter draws on the last credits of a shared budget:
// budget.PriorityHigh draws on what is reserved, too, and budget.PriorityLow leaves twice as much.
// It makes no difference where no budget says that its accounts are shared. Default
// budget.PriorityNormal.
func WithPriority(p budget.Priority) LimiterOption {
	return func(o *limiterOptions) { o.priority = p }
}

// WithSizing has the limiter choose by c how many credits it asks for, instead of asking for the
// next seconds' demand. What it admits stays within the budget either way. The limiter's session is
// added to c.Seed, so that limiters draw differently. Status says what is chosen.
func WithSizing(c sizing.Config) LimiterOption {
	return func(o *limiterOptions) { o.sizing = &c }
}

// FailOpen makes the limiter admit where its verdict would be Unavailable, and never where it
// would be Denied. Such admissions are outside the budget's bound: they are counted in Status
// and marked in the trace, where the budget is known. A limiter that is opened while no coordinator
// answers does not know it, and admits any cost until one does.
func FailOpen() LimiterOption { return func(o *limiterOptions) { o.failOpen = true } }

// FailOpenWithin is FailOpen within limits of the limiter's own, as a process's share of the
// budget: so many credits of a metric in a period, which begins with the first admission. Beyond
// them the verdict is Unavailable. A limit needs a Metric, an Amount and a Per, and is of
// KindWindow.
func FailOpenWithin(limits ...budget.Limit) LimiterOption {
	return func(o *limiterOptions) { o.failOpen, o.own = true, limits }
}

// InBackground has Limiter and Keyed return at once, and open the limiter in the background. So a
// program starts also while no coordinator answers, or before there is one. Until the limiter is
// open it answers as in an outage: by FailOpen or FailOpenWithin, or by what the budget says if the
// client knows it from another limiter (budget.Degraded). Otherwise the verdict is Pending, and
// then Unavailable. The log says once that this is so, and Status.Opening for how long.
func InBackground() LimiterOption { return func(o *limiterOptions) { o.background = true } }

// UnavailableAfter sets how long a request may go unanswered before a limiter without credits
// says Unavailable instead of Pending. Default DefaultUnavailableAfter; not below 0.
func UnavailableAfter(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.unavailableAfter = d }
}

// ReservationLifetime sets how long a reservation may stay open. What nobody has settled by then
// counts as used, and the log says so. Default DefaultReservationLifetime; above 0.
func ReservationLifetime(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.reservationLifetime = d }
}

// MaxKeys bounds the keys that a KeyedLimiter has at a time. At the bound the key that was idle for
// longest makes room for a new one. If none was idle for two seconds, the new one is refused with
// TooManyKeys. Default DefaultMaxKeys; 1..MaxMaxKeys. Only for Keyed.
func MaxKeys(n int) LimiterOption {
	return func(o *limiterOptions) { o.maxKeys, o.keysSet = n, true }
}

// ForgetAfter sets how long a key of a KeyedLimiter may be idle before it is forgotten. Default
// DefaultForgetAfter; not below a second. Only for Keyed.
func ForgetAfter(d time.Duration) LimiterOption {
	return func(o *limiterOptions) { o.forgetAfter, o.keysSet = d, true }
}

// newLimiterOptions returns what opts set, and all that is wrong with it for any limiter.
func newLimiterOptions(opts []LimiterOption) (limiterOptions, []error) {
	o := limiterOptions{
		unavailableAfter: DefaultUnavailableAfter,
		maxKeys:          DefaultMaxKeys,
		forgetAfter:      DefaultForgetAfter,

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
		if limit.Kind != budget.KindWindow || limit.Align != "" {
			problems = append(problems,
				rpc.Invalidf("FailOpenWithin: %s: must be of kind window, without align", limit.Metric))
		}
	}
	if o.reservationLifetime <= 0 {
		problems = append(problems, rpc.Invalidf("reservation lifetime is %s, must be greater than 0",
			o.reservationLifetime))
	}
	if o.sizing != nil {
		if err := o.sizing.Validate(); err != nil {
			problems = append(problems, rpc.Invalidf("%w", err))
		}
	}
	return o, problems
}

// optionsOfOne returns the options of a Limiter.
func optionsOfOne(opts []LimiterOption) (limiterOptions, error) {
	o, problems := newLimiterOptions(opts)
	if o.keysSet {
		problems = append(problems, rpc.Invalidf("MaxKeys and ForgetAfter apply only to Keyed"))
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
	if o.maxKeys < 1 || o.maxKeys > MaxMaxKeys {
		problems = append(problems, rpc.Invalidf("MaxKeys is %d, "+
			"must be in 1..%d", o.maxKeys, MaxMaxKeys))
	}
	if o.forgetAfter < leastForgetAfter {
		problems = append(problems, rpc.Invalidf("ForgetAfter is %s, must be at least %s",
			o.forgetAfter, leastForgetAfter))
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

// sizer returns what makes the sizers of a limiter, of which seed is a number of its own. It is nil
// without WithSizing.
func (o *limiterOptions) sizer(seed uint64) lease.Sizing {
	if o.sizing == nil {
		return nil
	}
	own := *o.sizing
	if own.Policy == sizing.PolicyFixed {
		fixed := sizing.NewFixed(own.Size)
		return func(budget.Limit) lease.Sizer { return fixed }
	}
	own.Seed += seed
	return func(limit budget.Limit) lease.Sizer { return sizing.New(limit, own) }
}
