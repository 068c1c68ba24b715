package twin

import (
	"github.com/leased-io/leased/trace"
)

// record writes a step as leased records it. before is what the holder of the request was.
func (r *systemRun) record(m move, before client) {
	s := r.s
	r.w.now = 1000*second + s.now*1000
	if m.name == "Restart" || m.name == "Reboot" {
		r.w.kill(m.x)
		r.w.restart(m.x)
		r.led[m.x] = 0
	}
	r.leaders()
	if m.name == "Read" {
		r.w.record(r.w.nodes[m.x], trace.Event{Kind: trace.KindPropose, First: r.w.now,
			Epoch: uint64(s.hand[m.x].epoch), Stamp: m.t})
		return
	}
	if m.name == "Send" {
		m.k = keyOf(m.a)
		r.sent = append(r.sent, message{op: "Reserve", a: m.a})
	}
	h := r.holderOf(m.k)
	if h == nil {
		return
	}
	e := trace.Event{Session: h.id}
	if g := r.leases[m.k]; g != nil && m.name != "Send" {
		e.Lease, e.Window = g.id, g.w
	}
	switch m.name {
	case "Send":
		if r.attempts[m.a] == 0 {
			h.attempts++
			r.attempts[m.a] = h.attempts
		}
		e.Kind, e.Seq, e.Attempt = trace.KindSend, uint64(m.k%1000), r.attempts[m.a]
	case "Accept":
		e.Kind, e.Seq, e.Attempt = trace.KindAccept, uint64(m.k%1000), r.attempts[m.a]
		e.Window, e.Amount, e.TTL, e.Life = m.w, m.n, m.ttl, s.cli[m.k].life
	case "Admit":
		e.Kind, e.N, e.Count, e.First, e.Last = trace.KindAdmit, 1, 1, r.w.now, r.w.now
	case "Return":
		e.Kind, e.N = trace.KindGiveUp, m.n
		r.sent = append(r.sent, message{op: "Back", k: m.k, w: before.win, n: m.n})
	case "Crash":
		if over := h.over; before.st == "" && over != nil { // it takes the answer, and cannot use it
			e.Kind, e.Seq, e.Attempt = trace.KindAccept, uint64(m.k%1000), r.attempts[over.a]
			e.Amount, e.TTL = r.leases[m.k].n, over.ttl
			r.w.record(h.file, e)
			before = client{st: "held", cred: e.Amount}
			e = trace.Event{Session: h.id, Lease: e.Lease, Window: e.Window}
		}
		if before.st != "held" {
			return
		}
		e.Kind, e.N = trace.KindExpire, before.cred
	default:
		return
	}
	r.w.record(h.file, e)
}

// leaders records who has gained or lost leadership.
func (r *systemRun) leaders() {
	for x, term := range r.led {
		if term > 0 && (!r.s.lead[x] || r.s.cur[x] != term) {
			r.w.record(r.w.nodes[x], trace.Event{Kind: trace.KindLeader, Term: uint64(term)})
			term = 0
		}
		if r.s.lead[x] && term == 0 {
			term = r.s.cur[x]
			r.w.record(r.w.nodes[x], trace.Event{Kind: trace.KindLeader, Term: uint64(term), OK: true})
		}
		r.led[x] = term
	}
}

// change returns another step than m: another choice that it could make, or another step in its
// place. The trace must tell them apart, whatever else may have happened.
func (r *systemRun) change(m move) (move, bool) {
	was, by := m, 1+r.rng.Int64N(5)
	if r.rng.IntN(2) == 0 {
		by = -by
	}
	any := func(changes ...func()) { changes[r.rng.IntN(len(changes))]() }
	n, w := func() { m.n += by }, func() { m.w += by }
	ttl, t := func() { m.ttl += by }, func() { m.t += by }
	to := func(name string) func() { return func() { m.name = name } }
	last := func() { // the holder's request before
		if m.k%1000 > 1 && r.leases[m.k-1] != nil {
			m.k--
		}
	}
	switch m.name {
	case "Elect":
		m.t = 1 + r.rng.Int64N(m.t)
		return m, m.t != r.led[m.x] // which it may lead already
	case "Read":
		any(func() { m.t += 10 * max(by, -by) }, func() { m.x = r.rng.IntN(systemSize) })
		return m, m.x == was.x || !r.s.ready[m.x] // it may have read a slower clock
	case "Do":
		any(t, to("Skip"))
	case "Skip":
		m.name, m.t = "Do", max(r.s.t, r.s.done[r.s.applied].stamp)
		if r.s.done[r.s.applied].cmd == nil {
			return was, false
		}
	case "Charge":
		any(n, w, ttl)
	case "Again":
		any(n, w, ttl, to("Charge"))
	case "PutBack":
		any(n, w)
	case "Nothing":
		if m.name = "PutBack"; r.s.taking.op == "Reserve" {
			m.name, m.w, m.ttl = "Charge", r.s.window(), r.s.until()-r.s.t
			m.n = r.s.avail + max(by, -by)
		}
	case "Send":
		m.k = keyOf(m.a)
		last()
		m.a = try(m.k*100) + try(r.rng.IntN(10))
	case "Accept":
		any(n, w, ttl, func() { m.a += 20 })
	case "Admit":
		last()
	case "Return":
		any(n, last)
	case "Crash":
		any(to("Admit"), func() { m.name, m.n = "Return", 1 })
		if r.leases[m.k] == nil {
			return was, false
		}
	}
	return m, true
}
