package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// traits tell the model what kind of call an operation makes.
type traits int

const (
	byNumber  traits = 1 << iota // passes a number, which counts the default metric
	costsOne                     // ignores the parameter n
	decides                      // waits for a decision, and returns it
	waits                        // waits for credits
	reserves                     // works with and without slots
	takesSlot                    // needs slots
	metered                      // draws on the metric req only
	records                      // reports usage instead of requesting admission
	durable                      // asks the cluster, without a limiter
	replaces                     // cancels an earlier durable reservation if it succeeds
	served                       // calls the admission service
	inline                       // passes its limit in the request
	joined                       // is a part of AdmitAll
	lowers                       // passes an amount, if its limiter takes one

	single = byNumber | costsOne
)

// shortLife is the lifetime of reservations and idle keys with option=expiring.
const shortLife = 2 * time.Second

// meterChunk is how many credits a Meter reserves at a time.
const meterChunk = 2

// fallback is the local limit of policy=fallback.
var fallback = budget.Limit{Metric: "req", Amount: 3, Per: time.Minute}

// limiter has the methods that client.Limiter and client.Key share.
type limiter interface {
	Admit(context.Context, client.Request) (client.Result, error)
	Allow() client.Decision
	AllowN(int64) client.Decision
	AllowCost(client.Cost) client.Decision
	Decide(context.Context, int64) (client.Decision, error)
	DecideCost(context.Context, client.Cost) (client.Decision, error)
	Wait(context.Context, int64) error
	WaitCost(context.Context, client.Cost) error
	Reserve(context.Context, client.Cost) (*client.Reservation, error)
	TryReserve(context.Context, client.Cost) (*client.Reservation, error)
	DecideReserve(context.Context, client.Cost) (*client.Reservation, client.Decision, error)
	AcquireSlot(context.Context) (*client.Slot, error)
	AcquireSlotCost(context.Context, client.Cost) (*client.Slot, error)
	TrySlot() (*client.Slot, client.Decision)
	DecideSlot(context.Context) (*client.Slot, client.Decision, error)
	DecideSlotCost(context.Context, client.Cost) (*client.Slot, client.Decision, error)
	Quota() client.Quota
	Quotas() []client.Quota
	Do(context.Context, client.Cost, func(context.Context) (client.Cost, error)) error
	Record(client.Cost) error
	Meter(string, int64) *client.Meter
	Status() client.Status
}

// handle is an open limiter or keyed limiter.
type handle struct {
	forKey func(string) limiter
	only   limiter              // nil for a keyed limiter
	keyed  *client.KeyedLimiter // nil for any other
	opened time.Time
	close  func(context.Context) error
	caller // of only
}

// caller is the budget and the key that a request names.
type caller struct{ budget, key string }

func (r *request) caller() caller { return caller{r.budget, r.step.get("key")} }

// request is one client call: its arguments, what the model expects, and its outcome.
type request struct {
	step    step
	traits  traits
	process *process
	// number counts the requests that have begun, including this one. judgedAfter is that count when
	// it was judged.
	number, judgedAfter int
	judged              bool

	ctx       context.Context
	client    *client.Client
	service   *admission.Service
	limiter   limiter
	keyed     *client.KeyedLimiter // that of limiter, if it is a key
	budget    string
	account   []client.LimiterOption
	n         int64
	cost      client.Cost // n of every metric
	id, oldID client.ReservationID
	old       *request // the reservation that it replaces
	partner   *request // the other part of its call of AdmitAll

	definition budget.Budget // when the call began
	edits      int           // when the call began
	closes     int           // when the call began
	restores   int           // when the call began
	accounts   []accountName // when the call began
	weight     int64         // when the call began
	forwarding time.Duration // for a durable reservation: the forwardingDelay when the call began
	refusal    refusal
	queued     bool // other callers were waiting on the limiter
	opening    bool // the limiter had no session
	waivedLong bool // shadow mode has waived a rejection that is known not to be a brief denial
	debt       debt
	opened     time.Time // when the limiter was created

	start       time.Time
	end         instant
	err         error
	verdict     client.Verdict // of an admission
	quota       client.Quota   // of a decision
	uncertain   bool           // the verdict may be that of a concurrent call
	spent       int64          // n, less what was refunded
	settled     bool
	interrupted time.Time // the first outage or skip that its client has lived through since
	lost        bool      // a restore has loaded a backup that lacks it
	refundLost  bool      // the cluster may not have learned of its refund
	reportLost  bool      // the cluster may never count it in the usage history
	unnoted     bool      // it was admitted, but world.usage does not have it
	reservation *client.Reservation
	slot        *client.Slot
	handle      admission.Handle
	beginWithin time.Duration // of a reservation of the service
}

func (r *request) is(t traits) bool { return r.traits&t != 0 }

// sameLimiter reports whether two requests used one limiter, which may be that of a service.
func (r *request) sameLimiter(q *request) bool {
	if !r.is(served) {
		return r.limiter == q.limiter
	}
	return q.is(served) && r.service == q.service && r.budget == q.budget &&
		accountKey(r.definition, r.step.get("key")) == accountKey(q.definition, q.step.get("key"))
}

func (r *request) decided(d client.Decision, err error) error {
	if err != nil {
		return err
	}
	r.verdict, r.quota = d.Verdict, d.Quota()
	r.waivedLong = d.Verdict == client.Shadowed &&
		(d.Would != client.Denied || d.RetryAfter > recallRetry)
	return d.Err()
}

func (r *request) decidedSlot(slot *client.Slot, d client.Decision, err error) error {
	r.slot = slot
	return r.decided(d, err)
}

// settle refunds what was not used, and returns the usage as a cost.
func (r *request) settle(used int64) client.Cost {
	if !r.settled {
		r.spent, r.settled = min(r.spent, used), true
	}
	cost := client.Cost{}
	for metric := range r.cost {
		cost[metric] = used
	}
	return cost
}

// isOverrun reports whether a usage exceeds the request's cost in some metric.
func (r *request) isOverrun(used int64) bool {
	return used > slices.Min(slices.Collect(maps.Values(r.cost)))
}

func (r *request) holdsSlots(now time.Time) bool {
	switch {
	case r.settled:
		return false
	case r.slot != nil:
		return r.slot.Err() == nil
	case r.reservation == nil || r.reservation.Lost() == nil,
		r.step.get("option") == "expiring" && now.Sub(r.end.Time) >= shortLife,
		now.Sub(r.end.Time) >= client.DefaultReservationLifetime:
		return false
	}
	select {
	case <-r.reservation.Lost():
		return false
	default:
		return true
	}
}

// call returns the operation for a method that requests admission.
func call(name, covers string, t traits, method func(*request) error) operation {
	return operation{name, 2, ofCall, func(w *world, s step) {
		for range s.number("repeat") {
			r := w.newRequest(s, t)
			done := w.begin(r, method)
			if s.get("async") == "no" {
				<-done
			}
			w.sleep(0)
		}
	}, covers}
}

// callAdmit calls Admit with the step's wait policy, hold and form of cost.
func (w *world) callAdmit(s step) {
	var t traits
	var policy client.Request
	switch wait := s.get("wait"); {
	case wait == "credits":
		t, policy.Wait = waits, client.WaitForCredits
	case wait == "decision", s.get("hold") == "reservation": // NoWait cannot reserve
		t = decides
	default:
		policy.Wait = client.NoWait
	}
	switch s.get("hold") {
	case "reservation":
		t, policy.Hold = t|reserves, client.HoldReservation
	case "slot":
		t, policy.Hold = t|takesSlot, client.HoldSlot
	}
	if s.get("cost") == "number" && t&reserves == 0 && s.number("n") != 0 {
		t |= byNumber
	}
	call("Admit", "", t, func(r *request) error {
		req := policy
		if r.is(byNumber) {
			req.N = r.n
		} else {
			req.Cost = r.cost
		}
		res, err := r.limiter.Admit(r.ctx, req)
		r.reservation = res.Reservation
		return r.decidedSlot(res.Slot, res.Decision, err)
	}).run(w, s)
}

func (w *world) newRequest(s step, t traits) *request {
	p := w.processes[s.get("client")]
	r := &request{step: s, traits: t, process: p, client: p.client, budget: s.get("budget"),
		n: s.number("n"), id: client.NewReservationID(), oldID: client.NewReservationID()}
	r.service, r.edits, r.closes, r.restores = p.service, w.edits(), w.closes, w.restores
	if r.is(inline) {
		r.budget = w.defineInline(s)
	}
	if r.is(costsOne) {
		r.n = 1
	}
	h := w.hierarchy(r.budget)
	r.cost, r.spent = h.cost(r), r.n
	if len(h) > 0 {
		r.definition = h[0].Budget
	}
	switch key := s.get("key"); {
	case r.definition.Template != "":
		r.account = append(r.account, client.WithLabels(labels(r.definition, key)))
	case r.definition.Keyed:
		r.account = append(r.account, client.WithKey(key))
	}
	if r.is(replaces) {
		own := func(old *request) bool { return old.is(durable) && !old.is(served) }
		if r.old = w.held(0, own); r.old != nil {
			r.oldID = r.old.id
		}
	}
	return r
}

// templates has the key template for each value of the parameter keys that needs one. The template
// "renamed" builds the same keys as "plain".
var templates = map[string]string{"renamed": "{user}", "template": "{key}/{region}"}

// labels returns the labels with which a caller names its key in a budget that has a template.
func labels(b budget.Budget, key string) map[string]string {
	if b.Template == templates["renamed"] {
		return map[string]string{"user": key}
	}
	return map[string]string{"key": key, "region": "eu"}
}

// begin opens the request's limiter if necessary, and makes the call in a goroutine.
func (w *world) begin(r *request, method func(*request) error) (done chan struct{}) {
	r.start = w.clock.now()
	switch {
	case r.is(durable):
		r.forwarding = w.forwardingDelay()
	case r.is(served):
		// The service opens its own limiters, so the model cannot tell whether they have a session.
		r.process.served[r.caller()], r.opening = true, true
	default:
		if r.err = w.open(r); r.err == nil {
			r.start = w.clock.now()
			w.sleep(0)
		}
	}
	r.refusal = w.hierarchy(r.budget).refusal(r)
	if r.process.revoked != "" && r.limiter == nil && !r.opening {
		r.refusal = notAllowed
	}
	w.requests = append(w.requests, r)
	r.number = len(w.requests)
	w.noteRequest(r)
	done = make(chan struct{})
	w.calls.Go(func() {
		defer close(done)
		if r.err == nil {
			ctx, cancel := context.WithTimeout(w.t.Context(), r.step.duration("deadline"))
			defer cancel()
			r.ctx = ctx
			r.invoke(method)
		}
		r.end.Time = w.clock.now()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.finished = append(w.finished, r)
	})
	return done
}

// invoke makes the call. If the method returns no verdict, the limiter's counters tell whether an
// admission was within the guarantee.
func (r *request) invoke(method func(*request) error) {
	if r.limiter == nil {
		r.verdict = client.Allowed
		r.err = method(r)
		return
	}
	status, before := r.limiter.Status(), r.counters()
	r.opening, r.queued = status.Opening, status.Waiting > 0
	if r.keyed != nil && r.step.get("option") == "background" && r.start.Sub(r.opened) <= prompt {
		r.opening = r.opening || r.keyed.Status().Unavailable // its own session is not open yet
	}
	if r.err = method(r); r.verdict != 0 {
		return
	}
	switch after := r.counters(); {
	case after.FailedOpen > before.FailedOpen:
		r.verdict, r.uncertain = client.FailedOpen, true
	case after.Shadowed > before.Shadowed:
		r.verdict, r.uncertain = client.Shadowed, true
	default:
		r.verdict = client.Allowed
	}
}

// reservedDurably takes the verdict from the result of a durable reservation.
func (r *request) reservedDurably(held *client.HeldReservation, err error) error {
	if err == nil && held.Shadowed {
		r.verdict = client.Shadowed
	}
	return err
}

// counters returns the counters of the request's limiter. Only those of a keyed limiter include the
// direct decisions of its keys.
func (r *request) counters() client.Counters {
	if r.keyed != nil {
		return r.keyed.Status().Counters
	}
	return r.limiter.Status().Counters
}

// handleName identifies the limiter of a request within its process. A request uses a keyed limiter
// if the script says so and the budget has keys.
func (w *world) handleName(r *request) (name string, keyed bool) {
	b, s := r.definition, r.step
	name = fmt.Sprint(r.budget, " ", s.get("policy"), " ", s.get("option"))
	if s.get("via") == "keyed" && b.Keyed {
		return name + " keyed " + b.Template, true
	}
	return name + " " + b.Template + " key=" + accountKey(b, s.get("key")), false
}

func (w *world) open(r *request) error {
	name, keyed := w.handleName(r)
	if r.process.limiters[name] == nil {
		ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
		defer cancel()
		if keyed {
			k, err := r.client.Keyed(ctx, r.budget, r.limiterOptions(true)...)
			if err != nil {
				return err
			}
			b := r.definition
			r.process.limiters[name] = &handle{func(key string) limiter {
				k.Status() // must not panic
				if b.Template != "" {
					return k.ForLabels(labels(b, key))
				}
				return k.For(key)
			}, nil, k, w.clock.now(), k.Close, r.caller()}
		} else {
			options := append(r.limiterOptions(false), r.account...)
			l, err := r.client.Limiter(ctx, r.budget, options...)
			if err != nil {
				return err
			}
			r.process.limiters[name] = &handle{
				func(string) limiter { return l }, l, nil, w.clock.now(), l.Close, r.caller()}
		}
	}
	r.limiter = r.process.limiters[name].forKey(r.step.get("key"))
	r.keyed, r.opened = r.process.limiters[name].keyed, r.process.limiters[name].opened
	return nil
}

func (r *request) limiterOptions(keyed bool) []client.LimiterOption {
	byValue := map[string][]client.LimiterOption{
		"open":       {client.FailOpen()},
		"fallback":   {client.FailOpenWithin(fallback)},
		"background": {client.InBackground()},
		"failfast":   {client.FailFast()},
		"expiring":   {client.ReservationLifetime(shortLife)},
		"second":     {}, // another limiter of the same client
		"priority":   {client.WithPriority(budget.PriorityHigh)},
	}
	if keyed {
		byValue["expiring"] = append(byValue["expiring"],
			r.client.Internal().ForgetAfter(shortLife), client.MaxKeys(2))
	}
	return slices.Concat(byValue[r.step.get("policy")], byValue[r.step.get("option")])
}

// held returns the nth latest admitted request that matches, or nil.
func (w *world) held(n int64, match func(*request) bool) *request {
	for _, r := range slices.Backward(w.admitted) {
		if match(r) {
			if n--; n < 0 {
				return r
			}
		}
	}
	return nil
}

// withHeld calls use for the reservation or slot that a step refers to. Its error is only noted:
// the model assumes the refund in any case, which can hide a violation but cannot cause one.
func (w *world) withHeld(s step, use func(context.Context, *request) error) {
	r := w.held(s.number("ref"), func(r *request) bool {
		return r.reservation != nil || r.slot != nil || r.is(durable)
	})
	if r != nil {
		ctx, cancel := context.WithTimeout(w.t.Context(), prompt)
		defer cancel()
		settled := r.settled
		err := use(ctx, r)
		w.note("of %s: error %v", r.step.op.name, err)
		if r.spent < r.n {
			w.noteRefund(r)
		}
		if !settled && (err != nil || r.reservation != nil &&
			(r.closes != w.closes || r.step.get("option") == "expiring")) {
			r.refundLost = true
		}
		// The call may have had no effect, so a later one can refund more.
		if errors.Is(err, client.ErrNotAllowed) || err != nil && r.is(durable) {
			r.settled = settled
		}
	}
}

func (w *world) settle(s step) {
	w.withHeld(s, func(ctx context.Context, r *request) (err error) {
		if r.isOverrun(s.number("used")) {
			w.noteDebt(r, s.number("used"))
		}
		switch {
		case r.slot != nil:
			r.settled = true
			r.slot.Release()
		case r.reservation != nil:
			err = r.reservation.Settle(r.settle(s.number("used")))
		case r.is(served):
			err = w.serviceSettle(ctx, r, s.number("used"))
		default:
			_, err = r.process.client.Reservations().Settle(ctx, r.id, r.settle(s.number("used")))
		}
		return err
	})
}

func (w *world) cancel(s step) {
	w.withHeld(s, func(ctx context.Context, r *request) error {
		switch {
		case r.reservation != nil:
			r.settle(0)
			r.reservation.Cancel()
		case r.is(served):
			return w.serviceRelease(ctx, r)
		case r.is(durable):
			r.settle(0)
			return r.process.client.Reservations().Cancel(ctx, r.id)
		}
		return nil
	})
}

// retry repeats a durable reservation, which must not free its credits.
func (w *world) retry(s step) {
	w.withHeld(s, func(ctx context.Context, r *request) error {
		if !r.is(durable) {
			return nil
		}
		if r.is(served) {
			return w.serviceRetry(ctx, r)
		}
		reservations := r.process.client.Reservations()
		_, getErr := reservations.Get(ctx, r.id)
		_, err := reservations.TryReserve(ctx, r.id, r.budget, r.cost, r.account...)
		return errors.Join(getErr, err)
	})
}

func (w *world) closeLimiter(s step) {
	r := w.newRequest(s, 0)
	name, _ := w.handleName(r)
	h := r.process.limiters[name]
	if h == nil {
		return
	}
	delete(r.process.limiters, name)
	w.closes++
	w.sessionsLost = w.sessionsLost || !w.inSync(r.process, w.clock.now())
	_ = h.close(w.t.Context()) // fails during an outage
	ctx, cancel := context.WithTimeout(w.t.Context(), prompt)
	defer cancel()
	if err := h.forKey(s.get("key")).WaitCost(ctx, r.cost); !errors.Is(err, client.ErrClosed) {
		w.violate("refusal", nil, "a closed limiter returned %v", err)
	}
}

func (w *world) exit(s step) { w.restartClient(w.processes[s.get("client")]) }

func (w *world) restartClient(p *process) {
	w.spend.stranded = w.spend.stranded || len(w.spend.all) > 0 && !w.inSync(p, w.clock.now())
	if !w.inSync(p, w.clock.now()) {
		w.losePartsReports(p)
		if len(p.limiters)+len(p.served) > 0 {
			w.disturbAll() // it cannot return its leases
			w.sessionsLost = true
		}
	}
	w.closes++
	p.close(w.t.Context())
	w.newClient(p)
}
