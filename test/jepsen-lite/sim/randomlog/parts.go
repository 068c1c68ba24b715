package randomlog

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/trace"
)

// partsLog adds regional limiters to a log.
type partsLog struct {
	*log
	sink    trace.Sink
	regions [2]region
}

type region struct {
	*lease.Holder
	request  *lease.Request
	reserved *lease.Reservation
	used     lease.Cost // by the reservation
	cut      bool
}

// step takes a step with parts, or returns false.
func (p *partsLog) step() bool {
	switch n := p.r.IntN(100); {
	case p.s.Version() < fsm.LatestVersion:
		p.upgrade()
	case n < 1 || n < 20 && !p.b.Regional.Enabled():
		b := p.b
		b.Keyed, b.Regional = false, budget.Regional{Percent: min(100, 10+p.r.IntN(120)),
			Survive: time.Duration(1+p.r.IntN(40)) * time.Second}
		b.Limits = slices.DeleteFunc(slices.Clone(b.Limits), func(l budget.Limit) bool {
			return !l.Timed()
		})
		if len(b.Limits) == 0 {
			p.replace()
		} else {
			p.put(b)
		}
	case n < 2:
		p.replace()
	case n < 12 && len(p.users) > 0:
		p.askParts(p.users[p.r.IntN(len(p.users))])
	case n < 70:
		p.do(min(p.wait(), p.wait()), fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: "none"}})
		for i := range p.regions {
			p.serve(&p.regions[i])
		}
	default:
		return false
	}
	return true
}

// askParts sends arbitrary asks for parts, also of limits that were replaced.
func (p *partsLog) askParts(u *user) {
	u.seq++
	r := &lease.Request{Session: u.id, Seq: u.seq, Revision: p.rev, Asks: p.asks(u)}
	for _, serial := range u.lives {
		some := func() budget.Credits { return budget.Credits(p.r.IntN(3) * p.r.IntN(20)) }
		need := some()
		r.Parts = append(r.Parts, lease.PartsAsk{Limit: serial, Keep: some(), Need: need,
			Want: need + some(), Spent: budget.Credits(u.seq),
			Cooldown: parts.Cooldown{0: some(), 7: some(), 30: some()}})
	}
	p.do(min(p.wait(), p.wait()), fsm.Command{Acquire: r})
}

// serve has a region settle, exchange a request unless it is cut off, and admit one cost or
// all that it can. Sometimes the region restarts instead.
func (p *partsLog) serve(h *region) {
	now := lease.Reading{Mono: p.now, Wall: p.now}
	if h.Holder == nil {
		if res := p.do(0, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}}); res.Session != 0 {
			h.Holder = lease.NewHolder(lease.Config{Session: res.Session, Revision: res.Revision,
				Limits: res.Limits, Lives: res.Lives, Rules: *cmp.Or(res.Rules, &budget.Rules{}),
				DriftPPM: 5000, Sink: p.sink, Regional: true})
		}
		return
	}
	if h.reserved != nil {
		h.Settle(now, h.reserved, h.used)
		h.reserved = nil
	}
	h.cut = h.cut != (p.r.IntN(15) == 0)
	if !h.cut && (!p.exchange(h, now) || p.r.IntN(25) == 0) {
		p.do(0, fsm.Command{Return: &fsm.Return{Session: h.Session(), Close: true,
			Returns: h.Close(now), Parts: h.ReleasedParts()}})
		*h = region{}
		return
	}
	costs := func(n int) (c lease.Cost) {
		for range h.Limits() {
			c = append(c, budget.Credits(n))
		}
		return c
	}
	if r := new(lease.Reservation); h.Reserve(now, costs(2), r, lease.NonBlocking) == lease.Admitted {
		h.reserved, h.used = r, costs(p.r.IntN(4))
	}
	for range max(1, 200*p.r.IntN(2)) {
		if h.Admit(now, costs(1)) != lease.Admitted {
			break
		}
	}
	h.Flush(now)
}

var outcomes = map[fsm.Code]lease.Outcome{fsm.CodeDone: lease.Granted, fsm.CodeDenied: lease.Denied,
	fsm.CodeTooLarge: lease.TooLarge, fsm.CodeChanged: lease.Changed}

// exchange sends a region's request, and may lose the answer. It reports whether the session
// is still open.
func (p *partsLog) exchange(h *region, now lease.Reading) bool {
	if r, due := h.Poll(now); due {
		h.request = &r
	}
	if h.request == nil {
		return true
	}
	attempt := h.StartAttempt(now)
	res := p.do(0, fsm.Command{Acquire: h.request})
	outcome, known := outcomes[res.Code]
	if known && p.r.IntN(6) > 0 {
		h.request = nil
		h.Accept(now, attempt, lease.Answer{Outcome: outcome, Grants: res.Grants, Denial: res.Denial,
			Parts: res.Parts, Revision: res.Revision, Limits: res.Limits, Lives: res.Lives,
			Rules: *cmp.Or(res.Rules, &budget.Rules{}), Limit: res.Limit})
	}
	return known
}
