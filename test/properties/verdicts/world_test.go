package verdicts

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/tracing"
	"github.com/leased-io/leased/trace"
)

// The budget that every world has.
const (
	name   = "api"
	metric = "tokens"
	amount = 10_000
	period = time.Minute
	key    = "ada"
)

// shape is the kind of limiter that a world opens.
type shape int

const (
	plain shape = 0 // a Limiter of a window
	slots shape = 1 // of slots instead
	keyed shape = 2 // a KeyedLimiter instead
)

func (s shape) has(flag shape) bool { return s&flag != 0 }

// admitter has the methods that a Limiter and a Key share.
type admitter interface {
	AllowN(n int64) client.Decision
	TrySlot() (*client.Slot, client.Decision)
	DecideSlotCost(context.Context, client.Cost) (*client.Slot, client.Decision, error)
}

// world is a coordinator with access control, and one observed client with a token file. It lives
// in a synctest bubble.
type world struct {
	t           *testing.T
	shape       shape
	budget      budget.Budget
	coordinator *clienttest.Coordinator
	operator    *admin.Client
	client      *client.Client
	tokenFile   string
	cost        int64 // of a call

	limiter *client.Limiter      // nil if the shape is keyed
	keys    *client.KeyedLimiter // nil otherwise

	spans    *tracetest.SpanRecorder
	provider *sdktrace.TracerProvider
}

func newWorld(t *testing.T, s shape, opts ...client.Option) *world {
	t.Helper()
	dir := t.TempDir()
	w := &world{t: t, shape: s, cost: 1, tokenFile: filepath.Join(dir, "token"),
		spans: tracetest.NewSpanRecorder(),
		budget: budget.Budget{Name: name, Keyed: s.has(keyed),
			Limits: []budget.Limit{{Metric: metric, Amount: amount, Per: period}}}}
	if s.has(slots) {
		w.budget.Limits[0].Kind, w.budget.Limits[0].Amount = budget.KindSlots, 100
	}
	w.coordinator = clienttest.NewCoordinator(w.budget)
	w.operator = w.coordinator.Client(client.WithToken("operator"), client.TokenInPlainText()).Admin()
	w.issueToken("first")
	w.provider = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(w.spans))
	header := trace.Event{Run: "verdicts", Role: trace.RoleFleet, Recorder: "client"}
	recorder, err := trace.Create(filepath.Join(dir, "trace.jsonl"), header,
		trace.Clock{Name: "test", Now: func() int64 { return time.Now().UnixNano() }})
	w.must(err)
	w.client = w.coordinator.Client(append(opts, client.WithTokenFile(w.tokenFile),
		client.TokenInPlainText(),
		tracing.With(w.provider), client.WithTrace(recorder))...)
	t.Cleanup(func() {
		w.coordinator.Close()
		w.must(recorder.Close())
	})
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// setAccess gives the client a token, or none if that is empty, and the right to lease of a budget.
func (w *world) setAccess(token, mayLease string) {
	w.t.Helper()
	a, err := w.operator.GetAccess(w.t.Context())
	w.must(err)
	web := access.Client{Name: "web", Lease: []access.Scope{{Budget: mayLease}}}
	if token != "" {
		web.Tokens = []access.TokenHash{access.HashToken(token)}
	}
	a.Clients = []access.Client{
		{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken("operator")}},
		{Name: "spare", Lease: []access.Scope{{Budget: name}},
			Tokens: []access.TokenHash{access.HashToken("spare")}},
		web,
	}
	_, err = w.operator.PutAccess(w.t.Context(), a, false)
	w.must(err)
}

// issueToken replaces the client's token, in the cluster and in its file.
func (w *world) issueToken(token string) {
	w.t.Helper()
	w.setAccess(token, name)
	w.must(os.WriteFile(w.tokenFile, []byte(token), 0o600))
}

func (w *world) open(opts ...client.LimiterOption) {
	w.t.Helper()
	var err error
	if w.shape.has(keyed) {
		w.keys, err = w.client.Keyed(w.t.Context(), name, opts...)
	} else {
		w.limiter, err = w.client.Limiter(w.t.Context(), name, opts...)
	}
	w.must(err)
}

// probe makes one decision, without waiting if there is a method for that.
func (w *world) probe() (d client.Decision) {
	var l admitter = w.limiter
	if w.shape.has(keyed) {
		l = w.keys.For(key)
	}
	var slot *client.Slot
	switch {
	case !w.shape.has(slots):
		return l.AllowN(w.cost)
	case w.cost == 1:
		slot, d = l.TrySlot()
	default:
		var err error
		slot, d, err = l.DecideSlotCost(w.context(), client.Cost{metric: w.cost})
		w.must(err)
	}
	if slot != nil {
		slot.Release()
	}
	return d
}

// reach makes decisions until two in a row have the verdict.
func (w *world) reach(v client.Verdict) {
	w.t.Helper()
	var d client.Decision
	for i, streak := 0, 0; i < 100; i++ {
		if d, streak = w.probe(), streak+1; d.Verdict != v {
			streak = 0
		}
		pass(100 * time.Millisecond)
		if streak == 2 {
			return
		}
	}
	w.t.Fatalf("the verdict is %v (%v), want %v", d.Verdict, d.Err(), v)
}

func (w *world) counters() client.Counters {
	if w.shape.has(keyed) {
		return w.keys.Status().Counters
	}
	return w.limiter.Status().Counters
}

func (w *world) status() client.Status {
	if w.shape.has(keyed) {
		return w.keys.For(key).Status()
	}
	return w.limiter.Status()
}

// context returns the context of a call: it has a sampled span, and expires after a second.
func (w *world) context() context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	w.t.Cleanup(cancel)
	ctx, _ = w.provider.Tracer("test").Start(ctx, "call")
	return ctx
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a bubble
	synctest.Wait()
}

// allVerdicts returns the enumeration. A verdict that was given no name has the empty one.
func allVerdicts() (all []client.Verdict) {
	for v := client.Verdict(1); !strings.HasPrefix(v.String(), "verdict "); v++ {
		all = append(all, v)
	}
	return all
}

// scenario says how a verdict comes about, and how it is reported.
type scenario struct {
	// arrange opens the world's limiter, and causes the verdict.
	arrange func(w *world)
	err     error // nil: the caller may proceed
	status  int   // of the gateway's response
	// counter returns the verdict's count; nil: it has none.
	counter func(client.Counters) uint64
	// only reports whether the verdict can occur for a method; nil: for all.
	only func(method) bool
}

var scenarios = map[client.Verdict]scenario{
	client.Allowed: {
		arrange: func(w *world) { w.open() },
		status:  200, counter: func(c client.Counters) uint64 { return c.Admitted },
	},
	client.Denied: {
		arrange: func(w *world) { w.exhaust(); w.open() },
		err:     client.ErrDenied, status: 429,
		counter: func(c client.Counters) uint64 { return c.Denied },
	},
	client.Pending: {
		arrange: func(w *world) { w.outage(client.UnavailableAfter(time.Hour)) },
		err:     client.ErrPending, status: 429,
		counter: func(c client.Counters) uint64 { return c.Pending },
	},
	client.Unavailable: {
		arrange: func(w *world) { w.outage() },
		err:     client.ErrUnavailable, status: 503,
		counter: func(c client.Counters) uint64 { return c.Unavailable },
	},
	client.TooLarge: {
		arrange: func(w *world) { w.cost = 2 * amount; w.open() },
		err:     client.ErrTooLarge, status: 400,
		counter: func(c client.Counters) uint64 { return c.TooLarge },
		only:    func(m method) bool { return !m.costsOne },
	},
	client.UnknownBudget: { // a key without a session was Pending for ever
		arrange: func(w *world) {
			w.open()
			w.must(w.operator.DeleteBudget(w.t.Context(), name))
			pass(2 * period)
		},
		err: client.ErrUnknownBudget, status: 503,
		counter: func(c client.Counters) uint64 { return c.UnknownBudget },
	},
	client.Invalid: { // the limiter has keys and the budget has none, or the reverse
		arrange: func(w *world) {
			w.must(w.operator.DeleteBudget(w.t.Context(), name))
			w.budget.Keyed = !w.budget.Keyed
			w.coordinator.Put(w.budget)
			w.open(client.InBackground())
		},
		err: client.ErrInvalid, status: 503,
		counter: func(c client.Counters) uint64 { return c.Invalid },
	},
	client.Closed: {
		arrange: func(w *world) { w.open(); w.must(w.client.Close(w.t.Context())) },
		err:     client.ErrClosed, status: 503,
	},
	client.FailedOpen: {
		arrange: func(w *world) { w.outage(client.FailOpen()) },
		status:  200, counter: func(c client.Counters) uint64 { return c.FailedOpen },
	},
	client.Shadowed: {
		arrange: func(w *world) {
			w.budget.Mode = budget.ModeShadow
			w.coordinator.Put(w.budget)
			w.exhaust()
			w.open()
		},
		status: 200, counter: func(c client.Counters) uint64 { return c.Shadowed },
	},
	client.TooManyKeys: {
		arrange: func(w *world) { w.fillKeyTable(amount) },
		err:     client.ErrTooManyKeys, status: 503,
		counter: func(c client.Counters) uint64 { return c.TooManyKeys },
		only:    func(m method) bool { return m.shape.has(keyed) },
	},
	client.NotAllowed: {
		arrange: func(w *world) {
			w.open()
			w.reach(client.Allowed)
			w.setAccess("", name)
			pass(2 * period)
		},
		err: client.ErrNotAllowed, status: 503,
		counter: func(c client.Counters) uint64 { return c.NotAllowed },
	},
}

// fillKeyTable adds a token bucket, because MaxKeys bounds only the keys that need a lease. A
// reservation then needs one, and so does every request if the burst is small enough to be paced.
func (w *world) fillKeyTable(burst budget.Credits) {
	w.budget.Limits = append(w.budget.Limits, budget.Limit{Metric: metric, Kind: budget.KindBucket,
		Amount: 10 * amount, Burst: burst, Per: time.Second})
	w.coordinator.Put(w.budget)
	w.open(client.MaxKeys(1))
	_, err := w.keys.For("other").Reserve(w.t.Context(), client.Cost{metric: 1}) // stays in use
	w.must(err)
}

func (w *world) exhaust() {
	if w.shape.has(keyed) {
		w.coordinator.Exhaust(name, key)
	} else {
		w.coordinator.Exhaust(name)
	}
}

// outage opens the limiter, stops the coordinator, and waits until all leases have expired.
func (w *world) outage(opts ...client.LimiterOption) {
	w.open(opts...)
	w.reach(client.Allowed)
	w.coordinator.Stop()
	pass(period + time.Second)
}

// eachVerdict runs a test for each verdict that a method can have, in a world that decides so.
func eachVerdict(t *testing.T, m method, test func(*world, client.Verdict, scenario)) {
	t.Helper()
	for _, v := range allVerdicts() {
		s, known := scenarios[v]
		if !known {
			t.Fatalf("verdict %q has no scenario", v)
		}
		if s.only != nil && !s.only(m) {
			continue
		}
		t.Run(m.name+"/"+v.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, m.shape)
				s.arrange(w)
				w.reach(v)
				test(w, v, s)
			})
		})
	}
}
