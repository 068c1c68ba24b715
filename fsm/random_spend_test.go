package fsm_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

func init() { register(generator{"spend", 15, (*world).reportSpend}) }

// spendModel is what the reporters know of the spend of childBudget. It never reads the state.
type spendModel struct {
	reporters [3]struct {
		sent []spend.Report
		seq  uint64
		seen budget.Instant
	}
	holds            []*modelHold
	numbers          uint64
	spent, estimated budget.Credits
}

// modelHold belongs to a job if that is set, and otherwise to a reporter.
type modelHold struct {
	reporter byte
	number   uint64
	job      *spend.JobID
	account  spend.Account
	amount   budget.Credits
	typical  budget.Credits // what the hold costs if nobody settles it
	at       budget.Instant
	silent   bool // it may have lost its headroom
}

// writeOff removes some holds, which become estimated spend.
func (m *spendModel) writeOff(selects func(*modelHold) bool) {
	m.holds = slices.DeleteFunc(m.holds, func(h *modelHold) bool {
		if selects(h) {
			m.spent, m.estimated = m.spent+h.typical, m.estimated+h.typical
		}
		return selects(h)
	})
}

func (m *spendModel) expire(now budget.Instant) {
	m.writeOff(func(h *modelHold) bool { return now.Sub(h.at) >= spend.Lifetime })
	for _, h := range m.holds {
		quiet := now.Sub(m.reporters[h.reporter].seen)
		h.silent = h.silent || quiet >= spend.SilenceTimeout+spend.RequestTimeout
	}
	for i := range m.reporters {
		if r := &m.reporters[i]; now.Sub(r.seen) >= spend.Lifetime {
			r.sent = nil // the cluster no longer recognizes a retry
		}
	}
}

func (m *spendModel) applyEntry(reporter byte, e spend.Entry, now budget.Instant) {
	i := slices.IndexFunc(m.holds, func(h *modelHold) bool {
		if e.EndsJob {
			return h.job != nil && *h.job == *e.Job && !e.Forbidden
		}
		return h.job == nil && h.reporter == reporter && h.number == e.Hold
	})
	if i < 0 && (e.Forbidden || e.EndsJob) {
		return
	}
	m.spent, m.estimated = m.spent+e.Spent, m.estimated+e.Estimated
	typical := max(0, e.Keep-e.Headroom)
	switch {
	case i < 0 && e.Job != nil:
		m.holds = append(m.holds, &modelHold{job: e.Job, account: e.Account, typical: typical,
			at: now.Add(-e.Age)})
	case i < 0:
	case e.EndsJob || e.Keep == 0 && e.Job == nil:
		m.holds = slices.Delete(m.holds, i, i+1)
	default:
		h := m.holds[i]
		h.amount, h.job = min(h.amount, e.Keep), e.Job
		h.typical = min(h.amount, typical)
	}
}

// history returns the totals that the usage history must have.
func (m *spendModel) history(now budget.Instant) (used, estimated budget.Credits) {
	m.expire(now)
	used, estimated = m.spent, m.estimated
	for _, h := range m.holds {
		if h.job != nil || now.Sub(m.reporters[h.reporter].seen) >= spend.SilenceTimeout {
			used, estimated = used+h.typical, estimated+h.typical
		}
	}
	return used, estimated
}

// moneyWeights makes each microdollar draw on tokens.
func moneyWeights(times int64) []budget.Weight {
	return []budget.Weight{{Metric: "tokens", Cost: spend.Cost, Times: times}}
}

func (w *world) spendAccount() spend.Account {
	c := w.caller(childBudget)
	return spend.Account{Budget: c.Budget, Key: c.Key, Labels: c.Labels, Priority: c.Priority,
		Amount: c.Amount}
}

func (w *world) spendEntry(m *spendModel, reporter byte) spend.Entry {
	e := spend.Entry{Account: w.spendAccount(), Spent: w.amount(0, 0, 1, 2, 5, 10, 30, 900),
		Keep: w.amount(0, 0, 0, 2, 20), Forbidden: w.oneIn(15), Headroom: w.amount(0, 1, 15),
		Age: pick(w, 0, time.Second, 90*time.Second, 2*time.Hour)}
	e.Estimated = pick(w, 0, e.Spent/2, e.Spent)
	e.Wall = budget.CalendarOf(startOfTest).Add(time.Duration(w.now) - pick(w, e.Age, time.Hour))
	if m.numbers++; w.oneIn(6) {
		e.Job, e.Note = &spend.JobID{byte(m.numbers), byte(m.numbers >> 8)}, "note"
	}
	for range min(3, len(m.holds)) {
		h := pick(w, m.holds...)
		e.Account, e.Hold = h.account, h.number
		if h.job != nil {
			e.Job, e.EndsJob = h.job, true
		}
		if h.silent { // the model does not know whether the hold still covers a higher typical cost
			e.Headroom = max(e.Headroom, e.Keep-h.typical)
		}
		if h.job != nil || h.reporter == reporter {
			break
		}
	}
	return e
}

// reportSpend sends a new report, or repeats an earlier one.
func (w *world) reportSpend() {
	if b, _ := w.budget(); len(b.Weights) == 0 && w.oneIn(2) {
		b.Weights = moneyWeights(pick[int64](w, 1, 3))
		w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	}
	m, id := memory[spendModel](w), pick[byte](w, 0, 0, 0, 1, 2)
	m.expire(w.now)
	r := &m.reporters[id]
	if r.seen = w.now; len(r.sent) > 0 && w.oneIn(5) {
		w.commit(fsm.Command{Spend: new(pick(w, r.sent[len(r.sent)-1], pick(w, r.sent...)))})
		return
	}
	r.seq += pick[uint64](w, 1, 1, 1, 3)
	c := spend.Report{Reporter: spend.ReporterID{id}, Seq: r.seq, Client: pick[uint64](w, 0, 7),
		Closing: w.oneIn(4)}
	for range w.IntN(3) {
		e := w.spendEntry(m, id)
		c.Entries = append(c.Entries, e)
		m.applyEntry(id, e, w.now)
	}
	for _, h := range m.holds { // releasing a job changes no estimate
		if c.Closing && h.job != nil && w.oneIn(3) {
			c.Entries = append(c.Entries, spend.Entry{Account: h.account, Job: h.job})
		}
	}
	if w.oneIn(10) {
		c.Floor = m.numbers / 2
	}
	m.writeOff(func(h *modelHold) bool {
		return h.job == nil && h.reporter == id && h.number < c.Floor
	})
	for range w.IntN(4) {
		m.numbers++
		c.Asks = append(c.Asks, spend.Ask{Account: w.spendAccount(), Hold: m.numbers,
			Amount: w.amount(1, 3, 10, 10, 30), Prefetch: w.amount(0, 0, 0, 20), Forbidden: w.oneIn(15),
			Waiter: w.Uint64N(3), Waited: pick(w, 0, time.Second), Headroom: w.amount(0, 2, 8, 30),
			Shortfall: w.amount(0, 0, 0, 40)})
	}
	r.sent = append(r.sent, c)
	res := w.commit(fsm.Command{Spend: &c})
	for i := 0; res.Code == fsm.CodeDone && i < len(c.Asks); i++ {
		if a, d := c.Asks[i], res.Spend.Decisions[i]; d.Outcome == spend.Granted {
			if a.Forbidden || d.Amount < a.Amount || d.Amount > max(a.Amount, a.Prefetch) {
				failf("%+v is granted %d", a, d.Amount)
			}
			m.holds = append(m.holds, &modelHold{id, a.Hold, nil, a.Account, d.Amount,
				max(0, d.Amount-a.Headroom), w.now, false})
		}
	}
}

// TestRandomSpend runs logs in which only the spend ledger adds to the usage history. Besides the
// checks of TestRandomLogs, the history must match spendModel, and the twin must accept the trace.
func TestRandomSpend(t *testing.T) {
	collectLessOften(t)
	for seed := range testseed.Range(t, uint64(tier.Sample(fsm.Sample(160)))) {
		runSpendSeed(t, seed)
	}
}

func runSpendSeed(t *testing.T, seed uint64) {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), covered: &coverage{},
		memories: map[reflect.Type]any{}, replicas: newReplicas(t, false), names: keyNames}
	sink, checkTrace := fsm.CheckedTrace(t)
	w.state, w.moneyWeight = fsm.New(sink), pick[int64](w, 1, 3)
	w.state.CompactEarly()
	w.replicas.leader = w.state
	problem := catch(w.runSpend)
	if err := checkTrace(); problem != "" || err != nil {
		for i, s := range w.log {
			t.Log(i+1, s)
		}
		t.Fatalf("%s=%d: %s; trace: %v", testseed.Env, seed, problem, err)
	}
}

func (w *world) runSpend() {
	w.openEpoch()
	w.upgrade(fsm.LatestVersion)
	w.setCalendar()
	w.apply(fsm.Entry{Epoch: w.state.Epoch(), Wall: budget.CalendarOf(startOfTest)}, step{})
	w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: childBudget,
		Limits: []budget.Limit{{Metric: spend.Cost, Amount: 100, Per: time.Minute}}}}})
	// From now on the budget has a history, which records spend even while it is deleted.
	m := memory[spendModel](w)
	m.spent = 1
	w.commit(fsm.Command{Spend: &spend.Report{Reporter: spend.ReporterID{9}, Seq: 1,
		Entries: []spend.Entry{{Account: spend.Account{Budget: childBudget}, Spent: 1}}}})
	w.commit(fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: childBudget}})
	w.putBudget(parentBudget)
	others := slices.DeleteFunc(slices.Clone(generators), func(g generator) bool {
		return !slices.Contains([]string{"put budget", "edit budget", "delete budget", "set limit",
			"set keys", "credit", "calendar"}, g.name)
	})
	others = append(others, generator{draw: (*world).openEpoch})
	expiry := w.IntN(150)
	for i := range 50 {
		if w.advance(); i == expiry {
			w.now = w.now.Add(spend.Lifetime - pick(w, 0, 10*time.Second))
		}
		if w.oneIn(3) {
			pick(w, others...).draw(w)
		} else {
			w.reportSpend()
		}
		w.checkSpend(m)
	}
	w.apply(fsm.Entry{Epoch: w.state.Epoch(), Stamp: w.now, Commands: w.batched}, step{backUp: true})
}

func (w *world) checkSpend(m *spendModel) {
	var used, estimated budget.Credits
	rows, _ := w.state.Usage(fsm.UsageQuery{Budget: childBudget, By: fsm.ByDay})
	for _, row := range rows {
		weight := budget.Credits(w.moneyWeight)
		if row.Metric == spend.Cost {
			weight = 1
		}
		used, estimated = used+row.Used/weight, estimated+row.Estimated/weight
	}
	if want, wantEstimated := m.history(w.state.T()); used != want || estimated != wantEstimated {
		failf("the history has %d (%d estimated), want %d (%d)", used, estimated, want, wantEstimated)
	}
}
