package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

// slidingLog is an exact sliding window: it lists every admission of the last period.
type slidingLog struct {
	limit       budget.Limit
	admitted    []budget.Out
	used, total budget.Credits
}

func (l *slidingLog) admit(at budget.Instant, n budget.Credits) bool {
	for len(l.admitted) > 0 && at.Sub(l.admitted[0].Until) >= l.limit.Per {
		l.used, l.admitted = l.used-l.admitted[0].N, l.admitted[1:]
	}
	if l.used+n > l.limit.Amount {
		return false
	}
	l.used, l.total, l.admitted = l.used+n, l.total+n, append(l.admitted, budget.Out{Until: at, N: n})
	return true
}

// arrivalPatterns return the time before request i, in units of the time for which the limit admits
// one request.
var arrivalPatterns = map[string]func(r *rand.Rand, i int) float64{
	"steady at the limit": func(*rand.Rand, int) float64 { return 1 },
	"steady above it":     func(*rand.Rand, int) float64 { return 0.98 },
	"Poisson":             func(r *rand.Rand, _ int) float64 { return r.ExpFloat64() / 1.05 },
	"bursts": func(r *rand.Rand, _ int) float64 {
		if r.IntN(4) > 0 {
			return 0
		}
		return 3 * r.ExpFloat64()
	},
	// The first period spreads the charges over every step. Afterwards each credit is taken as soon as
	// it is free, so that every delay is lost for good.
	"saturated": func(_ *rand.Rand, i int) float64 {
		if i < requestsPerPeriod {
			return 1
		}
		return 0.25
	},
}

const requestsPerPeriod = 1500

// TestRoundedAccountsServeLikeAnExactLog sends the same requests to a sliding window and to an
// exact log. The window must never exceed its amount, and must admit 0.98 of what the log admits,
// or 0.99 at version 9.
func TestRoundedAccountsServeLikeAnExactLog(t *testing.T) {
	forBothLedgers(t, testRoundedAccountsServeLikeAnExactLog)
}

func testRoundedAccountsServeLikeAnExactLog(t *testing.T, v Version) {
	tier.Long(t)
	seed, least := testseed.Get(t), 0.98
	if v == version9 {
		least = 0.99
	}
	for name, gap := range arrivalPatterns {
		for _, cost := range []budget.Credits{1, 1000, 1_000_000_000} {
			l := limitOfKind(budget.KindSliding, requestsPerPeriod*cost, time.Hour)
			s := newState(upgradeTo(v), keyed(put("b", l)), parentOn("b"))
			r := rand.New(rand.NewPCG(seed, 0))
			exact, served, now := slidingLog{limit: l}, slidingLog{limit: l}, budget.Instant(0)
			for i := 0; now.Sub(0) < 12*l.Per; i++ {
				now = now.Add(time.Duration(gap(r, i) * float64(l.Per) / requestsPerPeriod))
				n := cost - cost/2 + budget.Credits(r.Int64N(int64(cost)))
				b := batchOf(uint64(i+1), n, "k")
				b.Floor = b.Serial
				exact.admit(now, n)
				if s.decideAt(t, now, b)[0].Verdict == direct.Granted && !served.admit(now, n) {
					t.Fatalf("seed %d, %s, cost %d: the limit is exceeded at %v", seed, name, cost, now)
				}
			}
			ratio := float64(served.total) / float64(exact.total)
			t.Logf("%s, cost %d: %.2f %% less than the exact log", name, cost, 100*(1-ratio))
			if rounded := s.HasRoundedCharges(); ratio < least || cost == 1 && rounded ||
				v == version9 && cost > 1000 && name != "bursts" && !rounded {
				t.Errorf("seed %d, %s, cost %d: admitted %.4f of the exact log, want %v; rounded: %t",
					seed, name, cost, ratio, least, rounded)
			}
		}
	}
}

// mixedTraffic sends every command that adds, moves or cancels timed charges to one account.
type mixedTraffic struct {
	*rand.Rand
	t      *testing.T
	r      *replicas
	limit  budget.Limit
	now    budget.Instant
	serial uint64 // of requests, batches and credits
	held   []lease.Grant
}

func (m *mixedTraffic) command() Command {
	m.serial++
	n, revision := budget.Credits(1+m.IntN(5)), m.r.a.budgets["b"].revision
	switch op := m.IntN(60); {
	case op == 0:
		m.limit.Per += time.Second
		return put("b", m.limit)
	case op < 4:
		return Command{Credit: &Credit{ID: fmt.Sprint(m.serial), Budget: "b", Amount: 3 * n}}
	case op < 20:
		b := batchOf(m.serial, n, "", "")
		b.Sessions, b.Floor = []direct.Session{{ID: 2, Revision: revision}}, m.serial-uint64(m.IntN(2))
		return Command{Decide: b}
	}
	c := askTimed(1, m.serial, n, time.Duration(m.IntN(4))*time.Duration(m.Int64N(int64(time.Second))))
	if c.Acquire.Revision = revision; len(m.held) == 0 {
		return c
	}
	switch g := m.held[len(m.held)-1-m.IntN(min(8, len(m.held)))]; m.IntN(3) {
	case 0:
		c.Acquire.Returns = []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: g.Amount}}
	case 1:
		c.Acquire.Spent = []lease.Spent{{Lease: g.Lease, Window: g.Window, Amount: 1,
			Early: 1 + time.Duration(m.Int64N(int64(g.TTL)))}}
	}
	return c
}

// runMixedTraffic returns the trace of a random log in which accounts are compacted early.
func runMixedTraffic(t *testing.T, v Version, seed uint64) (events []trace.Event) {
	m := &mixedTraffic{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, r: newReplicas()}
	m.r.a.compaction = compaction.Bounds{Listed: 2 + m.IntN(4), PackedSize: 26 + m.IntN(8),
		GridSteps: budget.MaxGridSteps, BusiestShare: m.IntN(4) / 3}
	m.limit = limitOfKind(rateKinds[1+seed%2], 60, 4*time.Second)
	m.r.open(t)
	events = append(events, m.r.events...)
	m.r.at(t, 0, upgradeTo(v), put("b", m.limit), sessionOn("b", ""), sessionOn("b", ""))
	for range 150 {
		events = append(events, m.r.events...)
		m.now = m.now.Add(time.Duration(m.Int64N(int64(150 * time.Millisecond))))
		if m.IntN(60) == 0 {
			m.now = m.now.Add(m.limit.Per)
		}
		m.held = append(m.held, m.r.at(t, m.now, m.command())[0].Grants...)
	}
	return events
}

// TestRoundedChargesKeepTheBound: every invariant holds, and the checker accepts the trace.
func TestRoundedChargesKeepTheBound(t *testing.T) {
	forBothLedgers(t, testRoundedChargesKeepTheBound)
}

func testRoundedChargesKeepTheBound(t *testing.T, v Version) {
	for seed := range testseed.Range(t, uint64(tier.Sample(sample(64)))) {
		sink, check := checkedTrace(t)
		for _, e := range runMixedTraffic(t, v, seed) {
			sink(e)
		}
		if err := check(); err != nil {
			t.Fatalf("%s=%d: %v", testseed.Env, seed, err)
		}
	}
}

// TestResetFollowsRoundedCharges: a cancelled charge that is rounded is not refunded as well, and
// does not count again before its later expiry.
func TestResetFollowsRoundedCharges(t *testing.T) {
	l := limitOfKind(budget.KindSliding, 100, 1024*time.Second)
	f := newCreditFixtureAt(t, version9, l)
	f.r.a.compaction = compaction.Bounds{Listed: 4, PackedSize: 26, GridSteps: budget.MaxGridSteps}
	var grants []lease.Grant
	for i := range 6 {
		if f.now = budget.Instant(0).Add(time.Duration(70+2*i) * time.Second); i == 2 {
			f.credit(0)
		}
		grants = append(grants, f.acquire(1, 1))
	}
	if !f.r.a.HasRoundedCharges() {
		t.Fatal("the charges are not rounded")
	}
	f.giveBack(grants[0], 1)
	f.wantLeft("after the return of a cancelled lease", 96)
	f.now = budget.Instant(0).Add(74*time.Second + f.r.a.ledger.Limit(1).Spec().Memory())
	f.wantLeft("after the exact expiry of the cancelled charges", 96)
}

// TestLargeAccountsShrinkAfterTheUpgrade: version 8 lists every charge. The first write of version
// 9 compacts the account, and the old leases can still be returned.
func TestLargeAccountsShrinkAfterTheUpgrade(t *testing.T) {
	const leases, cost = 1000, 1_000_000
	l := limitOfKind(budget.KindSliding, 2*leases*cost, time.Hour)
	s := newState(upgradeTo(version8), put("b", l), sessionOn("b", ""))
	var grants []lease.Grant
	for i := range leases {
		at := budget.Instant(0).Add(time.Duration(i) * l.Per / leases)
		grants = append(grants, s.applyAt(at, askTimed(1, uint64(i+1), cost, time.Second))[0].Grants...)
	}
	before := len(snapshotOf(t, s))
	s.applyAt(s.t, upgradeTo(version9), askTimed(1, leases+1, cost, time.Second))
	if saved := before - len(snapshotOf(t, s)); saved < 15*leases || !s.HasRoundedCharges() {
		t.Errorf("the snapshot has shrunk by %d bytes, want 15 for each of %d charges", saved, leases)
	}
	s = restored(t, s, nil)
	const returned = 40
	for _, g := range grants[leases-returned:] {
		s.applyAt(s.t, Command{Return: &Return{Session: 1,
			Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: cost}}}})
	}
	got, want := s.ledger.Limit(1).Available("", s.t), budget.Credits((leases-1+returned)*cost)
	if err := Check(s); err != nil || got != want {
		t.Errorf("%d credits are left, want %d: %v", got, want, err)
	}
}
