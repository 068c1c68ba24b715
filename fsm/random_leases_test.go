package fsm_test

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

func init() {
	register(
		generator{"open session", 3, func(w *world) { w.openSession() }},
		generator{"acquire", 30, (*world).acquire},
		generator{"acquire without session", 8, (*world).acquireWithoutSession},
		generator{"return", 5, (*world).returnLeases},
	)
}

// holder is what a limiter remembers of its session.
type holder struct {
	id            lease.SessionID
	seq, revision uint64
	limits        []budget.Limit
	lives         []uint64
	leases        []*heldLease
	last          *lease.Request
}

type heldLease struct {
	lease.Grant // Amount is what has been neither returned nor reported as spent
	slots       bool
}

type holders struct{ list []*holder }

// labels returns values for some names of labels.
func (w *world) labels(names []string) (labels budget.Labels) {
	values := map[string]string{"key": pick(w, w.names...), "team": "a", "tenant": pick(w, "a", "b")}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		labels = append(labels, budget.Label{Name: name, Value: values[name]})
	}
	return labels
}

// caller returns a caller of a budget, usually with the labels that the budget and its parents
// need.
func (w *world) caller(name string) fsm.OpenSession {
	var names []string
	for up := name; up != ""; up = w.state.ParentOf(up) {
		st, _ := w.state.Budget(up, "")
		if st.Budget.Keyed {
			names = append(names, st.Budget.KeyTemplate().Labels()...)
		}
		if st.Budget.Sharing != nil {
			names = append(names, st.Budget.Sharing.By)
		}
	}
	if w.oneIn(30) {
		names = []string{"team"}
	}
	c := fsm.OpenSession{Budget: name, Labels: w.labels(names),
		Priority: pick(w, budget.PriorityNormal, budget.PriorityNormal, budget.PriorityHigh,
			budget.PriorityLow)}
	if len(c.Labels) == 1 && c.Labels[0].Name == "key" && !w.oneIn(4) {
		c.Key, c.Labels = c.Labels[0].Value, nil
	}
	if w.isVersion7() || w.oneIn(4) {
		c.Client, c.Owner = pick[uint64](w, 0, 7, 9), pick(w, "", "app")
		c.Source = pick(w, nil, &fsm.Source{Certificate: "app", Program: "worker", Host: "host"})
	}
	if w.oneIn(6) {
		c.Amount = w.amount(2, 20, 2000)
	}
	return c
}

// openSession returns a new holder, or nil if the session is refused.
func (w *world) openSession() *holder {
	b, _ := w.budget()
	c := w.caller(b.Name)
	res := w.commit(fsm.Command{OpenSession: &c})
	if res.Code != fsm.CodeDone {
		return nil
	}
	return w.addHolder(&holder{id: res.Session, revision: res.Revision, limits: res.Limits,
		lives: res.Lives})
}

func (w *world) addHolder(h *holder) *holder {
	all := memory[holders](w)
	all.list = append(all.list, h)
	return h
}

func (w *world) dropHolder(h *holder) {
	all := memory[holders](w)
	all.list = slices.DeleteFunc(all.list, func(other *holder) bool { return other == h })
}

// holder returns one of the latest holders, or nil if none can be opened.
func (w *world) holder() *holder {
	all := memory[holders](w).list
	if len(all) == 0 {
		return w.openSession()
	}
	return pick(w, all[max(0, len(all)-3):]...)
}

// asks returns an ask for most of the limits.
func (w *world) asks(limits []budget.Limit) (asks []lease.Ask) {
	for i, l := range limits {
		need := min(w.amount(0, 1, 1, 10, 30), l.Bound())
		a := lease.Ask{Limit: i, Need: need,
			Want: min(need+pick[budget.Credits](w, 1, 5, 50), budget.MaxAmount)}
		if w.isVersion7() && !w.oneIn(3) {
			a.TTL = pick(w, 0, time.Second, 10*time.Second, 2*time.Minute)
			a.Due, a.Reserved = pick(w, 0, need, a.Want), pick[budget.Credits](w, 0, 0, 0, 5)
		}
		if w.state.Version() == fsm.LatestVersion {
			a.HeldBelow = uint32((a.Want + budget.Credits(i)) % 4 * a.Want)
		}
		if !w.oneIn(8) {
			asks = append(asks, a)
		}
	}
	return asks
}

// part returns 1..n.
func (w *world) part(n budget.Credits) budget.Credits {
	return pick(w, n, 1+budget.Credits(w.Int64N(int64(n))))
}

// returns returns parts of some of a holder's leases.
func (w *world) returns(h *holder) (returns []lease.Return) {
	for _, l := range h.leases {
		if l.Amount == 0 || !w.oneIn(3) {
			continue
		}
		r := lease.Return{Lease: l.Lease, Window: l.Window, Amount: w.part(l.Amount)}
		r.Keep = pick(w, 0, l.Amount-r.Amount)
		l.Amount = r.Keep
		if w.oneIn(20) {
			r.Amount++ // possibly more than the lease has
		}
		returns = append(returns, r)
	}
	return returns
}

// spent reports when parts of some of a holder's leases were spent.
func (w *world) spent(h *holder) (reports []lease.Spent) {
	for _, l := range h.leases {
		if l.Amount == 0 || l.slots || !w.oneIn(4) {
			continue
		}
		sp := lease.Spent{Lease: l.Lease, Window: l.Window, Amount: w.part(l.Amount)}
		if l.Timed {
			sp.Early = 1 + time.Duration(w.Int64N(int64(max(1, l.TTL))))
		} else {
			sp.Tick = w.IntN(budget.Ticks - 1)
		}
		l.Amount -= sp.Amount
		reports = append(reports, sp)
	}
	return reports
}

func (w *world) corrections(h *holder) []lease.Correction {
	if len(h.lives) == 0 || !w.oneIn(4) {
		return nil
	}
	c := lease.Correction{Life: pick(w, h.lives...),
		Amount: pick[budget.Credits](w, -1, 1) * w.amount(1, 20)}
	if w.state.Version() == fsm.LatestVersion && c.Amount%3 == 0 {
		c.Amount, c.Held = 0, max(0, c.Amount)
	}
	return []lease.Correction{c}
}

func (w *world) acquire() {
	h := w.holder()
	if h == nil {
		return
	}
	if h.last != nil && w.oneIn(12) {
		w.batch(fsm.Command{Acquire: h.last})
		return
	}
	h.seq++
	r := &lease.Request{Session: h.id, Seq: h.seq, Revision: h.revision, Asks: w.asks(h.limits),
		Spent: w.spent(h), Returns: w.returns(h), Corrections: w.corrections(h)}
	for _, l := range h.leases {
		i := slices.IndexFunc(r.Asks, func(a lease.Ask) bool { return a.Limit == l.Limit })
		if l.slots && l.Amount > 0 && i >= 0 { // a heartbeat
			r.Asks[i].Lease, r.Asks[i].Keep, l.Amount = l.Lease, w.part(l.Amount), 0
		}
	}
	h.leases = slices.DeleteFunc(h.leases, func(l *heldLease) bool { return l.Amount == 0 })
	if w.oneIn(10) {
		r.Ended, h.leases = h.lives, nil
	}
	h.last = r
	res := w.commit(fsm.Command{Acquire: r})
	if res.Code == fsm.CodeUnknownSession {
		w.dropHolder(h)
	}
	h.learn(res)
}

// learn takes the response to a request.
func (h *holder) learn(res fsm.Result) {
	switch res.Code {
	case fsm.CodeChanged:
		h.revision, h.limits, h.lives = res.Revision, res.Limits, res.Lives
	case fsm.CodeDone:
		h.revision = res.Revision
		for _, g := range res.Grants {
			h.leases = append(h.leases, &heldLease{g, h.limits[g.Limit].Concurrent()})
		}
		h.leases = h.leases[max(0, len(h.leases)-12):]
	}
}

func (w *world) returnLeases() {
	h := w.holder()
	if h == nil {
		return
	}
	c := &fsm.Return{Session: h.id, Close: w.oneIn(2), Corrections: w.corrections(h)}
	if w.state.Version() >= 9 {
		c.Spent = w.spent(h)
	}
	c.Returns = w.returns(h)
	if c.Close {
		w.dropHolder(h)
	}
	w.batch(fsm.Command{Return: c})
}

// parentSession is what a keyed limiter remembers.
type parentSession struct {
	holder
	sent     []*lease.Request
	children map[uint64]lease.SessionID // by serial
}

// acquireWithoutSession sends the request of a key under a parent session, or repeats one.
func (w *world) acquireWithoutSession() {
	p := memory[parentSession](w)
	c := w.caller(childBudget)
	if p.id == 0 {
		open := c
		open.Key, open.Labels, open.Parent = "", nil, true
		res := w.commit(fsm.Command{OpenSession: &open})
		*p = parentSession{children: map[uint64]lease.SessionID{}, holder: holder{id: res.Session,
			revision: res.Revision, limits: res.Limits, lives: res.Lives}}
	}
	serial := uint64(len(p.sent) + 1)
	r := &lease.Request{Seq: 1, Revision: p.revision, Asks: w.asks(p.limits),
		Open: &lease.Open{Parent: p.id, Serial: serial, Floor: serial - min(serial, w.Uint64N(4)),
			Key: c.Key, Labels: c.Labels, Waits: w.oneIn(4)}}
	if child := p.children[w.Uint64N(serial)]; child != 0 {
		r.Open.Close = []lease.SessionID{child}
	}
	if len(p.sent) > 0 && w.oneIn(4) {
		r = pick(w, p.sent...)
	} else {
		p.sent = append(p.sent, r)
	}
	res := w.commit(fsm.Command{Acquire: r})
	switch first := p.children[r.Open.Serial]; {
	case res.Code == fsm.CodeUnknownSession:
		p.id = 0
	case res.Session == 0:
		p.learn(res)
	case first == 0:
		p.children[r.Open.Serial] = res.Session
		w.addHolder(&holder{id: res.Session, seq: 1, limits: p.limits, lives: p.lives}).learn(res)
	case first != res.Session:
		failf("serial %d opened sessions %d and %d", r.Open.Serial, first, res.Session)
	}
}
