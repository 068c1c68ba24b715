package fsm

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// chargeWorld corrects the limits of one budget again and again, while sessions hold leases of all
// that there were. It keeps each lease as spec/proof-details.md does, as a charge: n
// credits that may be spent until u. So it knows nothing of the sums that a State keeps.
type chargeWorld struct {
	t        *testing.T
	r        *replicas // nil: only s is there, which is faster
	s        *State
	rng      *rand.Rand
	lives    []*chargedLimit
	sessions []*chargedSession
	grants   int // under a limit that took the place of others
	timed    int // under a limit while timed leases of its predecessor may be out
	early    int // charges that were told to be spent early
	told     strings.Builder
}

// chargedLimit is one life of a limit.
type chargedLimit struct {
	budget.Limit
	serial     uint64
	born, gone budget.Instant // gone is 0 while it is in force
	keys       budget.Budget
	byName     bool   // a key counts only the charges of its own name
	came, went uint64 // the entries
	// most and fastest are the largest burst and rate that it ever had, and first what it was charged
	// in the beginning, by key.
	most, fastest budget.Credits
	first         map[string]budget.Credits
	leases        []*charge
}

// charge is a lease: n credits that were granted at an instant and may be spent until u.
type charge struct {
	session  *chargedSession
	key      string
	id       lease.ID
	window   budget.Window
	n        budget.Credits
	from, u  budget.Instant
	timed    bool
	returned bool
	told     bool // it was spent early, and the session has told so
}

// chargedSession is a holder. It goes on with the limits that it knows of until it hears of others.
type chargedSession struct {
	id       lease.SessionID
	key      string
	seq      uint64
	revision uint64
	knows    []uint64 // the lives of its limits
	over     bool
}

func (w *chargeWorld) do(at budget.Instant, c Command) Result {
	w.t.Helper()
	fmt.Fprintf(&w.told, "%v: %+v\n", clock(at), told(c))
	if w.r != nil {
		// The wall clock jumps, so that from version 7 on usage is spread over hours and days.
		wall := budget.MinCalendar.Add(time.Duration(w.r.index/8%50) * time.Hour)
		e := Entry{Epoch: w.r.a.Epoch(), Stamp: at, Commands: []Command{c}}
		if w.r.index%8 == 0 {
			e.Wall = wall
		}
		return w.r.apply(w.t, e)[0]
	}
	return w.s.applyAt(at, c)[0]
}

// told returns the field of a command that is set.
func told(c Command) any {
	for _, v := range []any{c.Acquire, c.Return, c.PutBudget, c.DeleteBudget, c.OpenSession,
		c.Upgrade} {
		if text := fmt.Sprintf("%+v", v); text != "<nil>" {
			return text
		}
	}
	return c
}

// inForce returns the life of limit i of the budget.
func (w *chargeWorld) inForce(i int) *chargedLimit {
	return w.life(w.s.budgets["b"].states[i].Serial())
}

func (w *chargeWorld) life(serial uint64) *chargedLimit {
	i := slices.IndexFunc(w.lives, func(l *chargedLimit) bool { return l.serial == serial })
	return w.lives[i]
}

// chargedTo returns what key may spend under l at a or later, of the leases that were granted up to
// now: on its own leases, and on those of the limits in whose place it came. Of limits that went
// together, a credit is spent of each, so that the least counts.
func (w *chargeWorld) chargedTo(
	l *chargedLimit, key string, a budget.Instant,
) (sum budget.Credits) {
	groups := map[uint64]budget.Credits{}
	for _, m := range w.lives {
		if m != l && (m.gone == 0 || m.went > l.came) {
			continue
		}
		n := budget.Credits(0)
		for _, c := range m.leases {
			if c.u > a && (c.key == key || !l.byName && !m.keys.SameKeys(l.keys)) {
				n += c.n
			}
		}
		if least, is := groups[m.went]; m != l && (!is || n < least) {
			groups[m.went] = n
		} else if m == l {
			sum += n
		}
	}
	for _, n := range groups {
		sum += n
	}
	return sum
}

// check fails if key may spend more under l than that bounds, in an interval that ends now.
func (w *chargeWorld) check(l *chargedLimit, key string, now budget.Instant) {
	w.t.Helper()
	fail := func(from budget.Instant, n, most budget.Credits) {
		w.t.Fatalf("%s\nat %v limit %d, %+v, has %d credits out for key %q since %v, and %d is the most",
			w.told.String(), clock(now), l.serial, l.Limit, n, key, clock(from), most)
	}
	from := l.born
	switch l.Kind {
	case budget.KindWindow:
		from = max(from, l.End(l.WindowAt(now)-1))
	case budget.KindSliding:
		from = max(from, now.Add(-l.Memory()))
	case budget.KindSlots:
		from = now
	case budget.KindBucket:
		for _, c := range l.leases {
			for _, a := range []budget.Instant{c.from, c.u} {
				if c.key != key || a > now {
					continue
				}
				n, start := w.chargedTo(l, key, a), max(l.most, l.first[key])
				refilled := big.NewInt(int64(now.Sub(a)))
				refilled.Mul(refilled, big.NewInt(int64(l.fastest)))
				refilled.Div(refilled, big.NewInt(int64(l.Per)))
				if most := start + budget.Credits(refilled.Int64()); n > most {
					fail(a, n, most)
				}
			}
		}
		return
	}
	if n := w.chargedTo(l, key, from); n > l.Amount {
		fail(from, n, l.Amount)
	}
}

// correct puts the budget with other limits or keys, or deletes it.
func (w *chargeWorld) correct(now budget.Instant) {
	if w.rng.IntN(6) == 0 {
		w.do(now, Command{DeleteBudget: &DeleteBudget{Name: "b"}})
		w.follow(now)
		return
	}
	b := budget.Budget{Name: "b", Keyed: w.rng.IntN(4) == 0}
	if b.Keyed && w.rng.IntN(4) == 0 {
		b.Template = "{key}/{key}"
	}
	if p := w.s.budgets["b"]; p != nil && w.rng.IntN(3) > 0 {
		b.Keyed, b.Template = p.Keyed, p.Template
	}
	for range 1 + w.rng.IntN(2) {
		l := budget.Limit{Metric: "m", Amount: budget.Credits(1 + w.rng.IntN(40)),
			Kind: []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket,
				budget.KindSlots}[w.rng.IntN(4)],
			Per: []time.Duration{5, 7, 60, 300}[w.rng.IntN(4)] * time.Second}
		if l.Kind == budget.KindSliding {
			l.Slots = 1 + w.rng.IntN(4)
		}
		b.Limits = append(b.Limits, l)
	}
	if b.Validate() == nil {
		w.do(now, Command{PutBudget: &PutBudget{Budget: b}})
		w.follow(now)
	}
}

// follow notes which limits came and went.
func (w *chargeWorld) follow(now budget.Instant) {
	p := w.s.budgets["b"]
	for _, l := range w.lives {
		if l.gone == 0 && (p == nil ||
			!slices.ContainsFunc(p.states, func(m *ledger.Limit) bool { return m.Serial() == l.serial })) {
			l.gone, l.went = now, w.s.index
		}
	}
	if p == nil {
		return
	}
	for _, m := range p.states {
		i := slices.IndexFunc(w.lives, func(l *chargedLimit) bool { return l.serial == m.Serial() })
		if i < 0 {
			i = len(w.lives)
			l := &chargedLimit{serial: m.Serial(), born: now, came: w.s.index,
				first: map[string]budget.Credits{}}
			l.Limit, l.keys, l.byName = m.Spec(), p.Budget, w.s.version.has(featureNamedAccounts)
			w.lives = append(w.lives, l)
			for _, key := range chargedKeys {
				l.first[key] = w.chargedTo(l, key, now)
			}
		}
		l := w.lives[i]
		l.Limit = m.Spec()
		l.most, l.fastest = max(l.most, m.Spec().Burst), max(l.fastest, m.Spec().Amount)
	}
}

var chargedKeys = []string{"", "k", "l", "k/k", "l/l"}

// open opens a session on the budget, if there is one.
func (w *chargeWorld) open(now budget.Instant) {
	p := w.s.budgets["b"]
	if p == nil {
		return
	}
	c := OpenSession{Budget: "b"}
	if p.Keyed {
		c.Key = []string{"k", "l"}[w.rng.IntN(2)]
	}
	res := w.do(now, Command{OpenSession: &c})
	if res.Code == CodeDone {
		w.sessions = append(w.sessions, &chargedSession{id: res.Session, key: c.Key,
			revision: res.Revision, knows: res.Lives})
	}
}

// acquire asks for credits of all limits that the session knows of. If it hears that there are
// others, it ends its leases of those that went, and says so now, later or never.
func (w *chargeWorld) acquire(now budget.Instant, ss *chargedSession) {
	ss.seq++
	r := &lease.Request{Session: ss.id, Seq: ss.seq, Revision: ss.revision}
	for i := range ss.knows {
		if n := budget.Credits(w.rng.IntN(30)); w.rng.IntN(4) > 0 {
			r.Asks = append(r.Asks, lease.Ask{Limit: i, Want: n + 1, TTL: w.ttl()})
		}
	}
	if w.s.version.has(featureSpentReports) {
		r.Spent = w.spend(ss)
	}
	if w.rng.IntN(3) > 0 {
		r.Ended, r.Returns = w.report(now, ss)
	} else if w.rng.IntN(3) == 0 {
		_, r.Returns = w.someReturns(ss, func(*chargedLimit) bool { return true })
	}
	res := w.do(now, Command{Acquire: r})
	fmt.Fprintf(&w.told, "  %v %+v\n", res.Code, res.Grants)
	w.took(now, ss, r.Returns, r.Ended) // The holder gave them up, even if its session ends now.
	switch res.Code {
	case CodeUnknownSession:
		ss.over = true
		return
	case CodeStale, CodeInvalid, CodeStaleEpoch, CodeVersion:
		w.t.Fatalf("%s\ngot %+v", w.told.String(), res)
	}
	if res.Code == CodeChanged {
		ss.revision, ss.knows = res.Revision, res.Lives
	}
	for _, g := range res.Grants {
		l := w.inForce(g.Limit)
		key := l.key(ss)
		l.leases = append(l.leases, &charge{session: ss, key: key, id: g.Lease, window: g.Window,
			n: g.Amount, from: now, u: now.Add(g.TTL), timed: g.Timed})
		if w.s.ledger.Limit(l.serial).Created() > 0 || len(w.lives) == 1 {
			w.check(l, key, now)
		}
		predecessors, _ := predecessorsOf(w.s.ledger.Limit(l.serial))
		for _, old := range predecessors {
			if itemOf(old).TimedUntil > now {
				w.timed++
			}
		}
		if len(predecessors) > 0 {
			w.grants++
		}
	}
}

// ttl draws the duration of a lease: none, far less than a window, or up to more than a period.
func (w *chargeWorld) ttl() time.Duration {
	if !w.s.version.has(featureTimedLeases) {
		return 0
	}
	return []time.Duration{0, time.Millisecond, 4 * time.Second, time.Hour}[w.rng.IntN(4)]
}

func (l *chargedLimit) key(ss *chargedSession) string {
	switch {
	case l.keys.Template != "":
		return ss.key + "/" + ss.key
	case l.keys.Keyed:
		return ss.key
	}
	return ""
}

// spend has the session report that it spent some credits before the end of a tick, or before a
// timed lease ended. It may have, if the lease was granted before that. They are a charge of their
// own then.
func (w *chargeWorld) spend(ss *chargedSession) (spent []lease.Spent) {
	for _, l := range w.lives {
		if !l.Timed() || l.gone > 0 {
			continue
		}
		for _, c := range slices.Clone(l.leases) {
			sp := lease.Spent{Lease: c.id, Window: c.window, Tick: w.rng.IntN(budget.Ticks - 1)}
			end := l.End(c.window).Add(-l.AfterTick(sp.Tick))
			if c.timed {
				sp.Tick, sp.Early = 0, 1+time.Duration(w.rng.Int64N(int64(c.u-c.from)))
				end = c.u.Add(-sp.Early)
			}
			if c.session != ss || c.n == 0 || c.told || end <= c.from || w.rng.IntN(3) == 0 {
				continue
			}
			n := 1 + budget.Credits(w.rng.IntN(int(c.n)))
			sp.Amount = n
			spent = append(spent, sp)
			if _, ok := w.s.ledger.CheckSpent(w.held(ss, c.id), spent[len(spent)-1]); ok {
				early := *c
				early.u, early.n, early.told = end, n, true
				c.n -= n
				l.leases = append(l.leases, &early)
				w.early++
			}
			if len(spent) == lease.MaxSpent {
				return spent
			}
		}
	}
	return spent
}

// held returns what the state has of a lease, or an empty lease.
func (w *chargeWorld) held(ss *chargedSession, id lease.ID) (h ledger.Lease) {
	if state := w.s.sessions[ss.id]; state != nil {
		for _, h := range state.Leases {
			if h.ID == id {
				return h
			}
		}
	}
	return h
}

// report ends the session's leases of limits that are gone.
func (w *chargeWorld) report(
	now budget.Instant, ss *chargedSession,
) (ended []uint64, returns []lease.Return) {
	return w.someReturns(ss, func(l *chargedLimit) bool { return l.gone > 0 })
}

// someReturns returns some of what the session has of some limits, and names these.
func (w *chargeWorld) someReturns(
	ss *chargedSession, of func(*chargedLimit) bool,
) (lives []uint64, returns []lease.Return) {
	for _, l := range w.lives {
		has := false
		for _, c := range l.leases {
			if c.session != ss || !w.mayReturn(l, c, w.s.t) || !of(l) {
				continue
			}
			has = has || c.u > w.s.t
			if n := budget.Credits(w.rng.IntN(int(c.n) + 1)); n > 0 && !c.returned && len(returns) < 9 {
				returns = append(returns, lease.Return{Lease: c.id, Window: c.window, Amount: n})
			}
		}
		if has && len(lives) < budget.MaxLimits {
			lives = append(lives, l.serial)
		}
	}
	return lives, returns
}

// mayReturn reports whether credits of a lease may come back at t: while it lives, and those of a
// sliding limit as long as they count.
func (w *chargeWorld) mayReturn(l *chargedLimit, c *charge, t budget.Instant) bool {
	if c.told {
		return false
	}
	late := w.s.version.has(featureSpentReports) && l.Kind == budget.KindSliding && l.gone == 0
	if c.timed {
		return c.u > t || late && c.u.Add(l.Memory()) > t
	}
	return c.u > t || late && l.WindowAt(t)-c.window <= budget.Window(l.Slots)
}

// took notes what a session gave back, and which limits it has ended all leases of.
func (w *chargeWorld) took(
	now budget.Instant, ss *chargedSession, returns []lease.Return, ended []uint64,
) {
	for _, l := range w.lives {
		for _, c := range l.leases {
			if c.session != ss {
				continue
			}
			for _, r := range returns {
				if r.Lease == c.id && !c.returned && w.mayReturn(l, c, now) {
					c.returned, c.n = true, c.n-r.Amount
				}
			}
			if slices.Contains(ended, l.serial) && l.Kind != budget.KindSlots && c.u > now {
				c.u = min(c.u, now+1)
			}
		}
	}
}

func (w *chargeWorld) step(now budget.Instant) {
	alive := slices.DeleteFunc(slices.Clone(w.sessions),
		func(ss *chargedSession) bool { return ss.over || w.s.sessions[ss.id] == nil })
	switch n := w.rng.IntN(20); {
	case n < 2:
		w.correct(now)
	case n < 4 || len(alive) == 0:
		w.open(now)
	case n < 5:
		ss := alive[w.rng.IntN(len(alive))]
		lives, returns := w.someReturns(ss, func(*chargedLimit) bool { return true })
		w.do(now, Command{Return: &Return{Session: ss.id, Returns: returns, Close: true}})
		w.took(now, ss, returns, lives)
		ss.over = true
	default:
		w.acquire(now, alive[w.rng.IntN(len(alive))])
	}
}

// TestCorrectedLimits corrects limits of all kinds at random while leases are out: to another kind,
// period or amount, to other keys, back again, and away. Whatever a limit grants, what can be spent
// then in the interval that it bounds stays within it, on old and new leases together.
func TestCorrectedLimits(t *testing.T) {
	tier.Long(t)
	runs, slow, base := sample(3000), sample(100), testseed.Get(t)
	grants, early, timed := 0, 0, 0
	for seed := range runs {
		w := &chargeWorld{t: t, rng: rand.New(rand.NewPCG(13+base, uint64(seed)))}
		fmt.Fprintf(&w.told, "seed %d\n", seed)
		if seed < slow { // against a replica that is restored before each entry
			w.r = openReplicas(t)
			w.s = w.r.a
		} else {
			w.s = newState()
		}
		now := budget.Instant(w.rng.Int64N(int64(time.Hour)))
		for i := range 60 {
			if i == 0 && seed%8 > 0 || i == 20 {
				w.do(now, upgradeTo(version3))
			}
			if i == 25 && seed%2 > 0 || i == 0 && seed%4 == 3 {
				w.do(now, upgradeTo(version9))
				w.follow(now)
			}
			now = now.Add([]time.Duration{0, 1, time.Second / 2, 3 * time.Second,
				20 * time.Second}[w.rng.IntN(5)])
			w.step(now)
		}
		if err := Check(w.s); err != nil {
			t.Fatalf("%s\n%v", w.told.String(), err)
		}
		grants, early, timed = grants+w.grants, early+w.early, timed+w.timed
	}
	if early < runs/2 {
		t.Errorf("only %d charges in %d runs were told to be spent early", early, runs)
	}
	if timed < runs/4 {
		t.Errorf("only %d grants in %d runs counted timed leases of a retired limit", timed, runs)
	}
	if grants < runs {
		t.Errorf("only %d grants in %d runs counted what old leases may spend", grants, runs)
	}
}
