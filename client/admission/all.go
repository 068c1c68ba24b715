package admission

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/rpc"
)

// MaxParts bounds the requests of CheckAll and EnterAll.
const MaxParts = client.MaxParts

// CheckAll is Check for 1..MaxParts requests, which are all charged or none of them. All are
// authorized first.
//
// The first result stands for all: see deciding. The second has one decision for each request,
// whose outcome is Allowed if that request alone would have passed. It is nil if the number of
// requests is out of range.
func (s *Service) CheckAll(ctx context.Context, requests []Request) (Decision, []Decision) {
	if len(requests) == 1 {
		d := s.Check(ctx, requests[0])
		return d, []Decision{d}
	}
	began := s.now()
	j := joint{service: s}
	defer j.release()
	d := j.decide(ctx, requests)
	for i := range requests { // the caller may declare all of them again
		s.rejections.record(requests[i].Budget, d.Outcome)
	}
	return s.observe(OpCheck, began, d), j.each
}

// EnterAll is like CheckAll, but waits and holds slots as Enter does. Each request bounds with its
// MaxWait how long the call waits for its credits. exit is never nil.
func (s *Service) EnterAll(
	ctx context.Context, requests []Request,
) (d Decision, each []Decision, exit func()) {
	exit = func() {}
	if len(requests) == 1 {
		d = s.resolveAndCall(ctx, requests[0], func(ctx context.Context, r Request) (d Decision) {
			d, exit = s.Enter(ctx, r)
			return d
		})
		if d.Outcome != Allowed {
			exit()
		}
		return d, []Decision{d}, exit
	}
	j := &joint{service: s, enters: true}
	if d = j.decide(ctx, requests); d.Outcome != Allowed || len(j.slots) == 0 {
		j.release()
		return d, j.each, exit
	}
	return d, j.each, sync.OnceFunc(j.release)
}

// joint is the state of one call of CheckAll or EnterAll. Its slices, except for slots, have one
// element for each request.
type joint struct {
	service *Service
	enters  bool // it waits and holds slots

	members []member
	// parts has a zero limiter for a request that could not be prepared. That rejects the whole, and
	// the other parts are then decided from what their limiters know.
	parts []client.Part
	each  []Decision
	slots []*client.Slot
}

// member is a request whose budget is resolved. Its limiter is nil if it could not be prepared.
type member struct {
	Request
	owner   string // the caller's name
	entry   *cacheEntry
	limiter limiter
}

// decideTogether is one attempt of decide.
func (j *joint) decideTogether(ctx context.Context, requests []Request) Decision {
	n := len(requests)
	if n < 1 || n > MaxParts {
		return rejection(invalidf("checks: has %d entries, must have 1..%d", n, MaxParts))
	}
	j.members, j.parts, j.each = make([]member, n), make([]client.Part, n), make([]Decision, n)
	for i, r := range requests {
		if !j.enters {
			r.MaxWait = 0
		}
		j.members[i].Request, j.parts[i].Request.N = r.startWait(), 1
	}
	for i := range j.members {
		prepare := func(ctx context.Context, r Request) Decision { return j.prepare(ctx, i, r) }
		j.each[i] = j.service.resolveAndCall(ctx, j.members[i].Request, prepare)
	}
	admit := func(ctx context.Context) {
		// An attempt may stop at the first part that needs a correction, and each can need both.
		j.admit(ctx)
		for i := 0; i < 2*n && j.correct(ctx, requests); i++ {
			j.admit(ctx)
		}
	}
	isUnprepared := func(m member) bool { return m.limiter == nil }
	if requests[0].CallID == "" || slices.ContainsFunc(j.members, isUnprepared) {
		admit(ctx)
	} else {
		j.service.admitOnce(ctx, j.members, j.each, admit)
	}
	for i, m := range j.members {
		j.each[i] = classifyShed(ctx, j.each[i])
		if m.limiter != nil && j.each[i].Outcome == Allowed { // its limiter may have learned more
			if block, blocked := j.service.hiddenBlock(ctx, m.limiter, m.Request); blocked {
				j.each[i] = block
			}
		}
		if !j.enters && m.limiter != nil && needsSlot(m.limiter, m.Request, j.each[i]) {
			j.each[i] = rejection(errSlots(m.Budget))
		}
	}
	return j.deciding()
}

// prepare authorizes request i, and finds its limiter.
func (j *joint) prepare(ctx context.Context, i int, r Request) Decision {
	owner, entry, err := j.service.prepare(ctx, r)
	if err != nil {
		return rejection(err)
	}
	l := entry.limiterFor(r)
	var p client.Part
	if p.Request, err = j.partRequest(l, r); err != nil {
		entry.release()
		return rejection(err)
	}
	if block, blocked := j.service.hiddenBlock(ctx, l, r); blocked { // before any part is charged
		entry.release()
		return block
	}
	switch l := l.(type) {
	case *client.Limiter:
		p.Limiter = l
	case client.Key:
		p.Key = l
	}
	j.members[i], j.parts[i] = member{r, owner, entry, l}, p
	return Decision{Outcome: Allowed}
}

// partRequest returns the cost and the hold of a request under its budget's current definition.
func (j *joint) partRequest(l limiter, r Request) (p client.Request, err error) {
	if j.enters || r.TransientSlots {
		p.Hold = slotHold(l)
	}
	r.addsSlots = p.Hold == client.HoldSlot
	switch n, unnamed := r.count(); {
	case unnamed && n != 0:
		p.N = n
	case unnamed && layoutOf(l).Empty(): // any name is valid while the budget is not known
		p.Cost = client.Cost{OnlyMetric: 0}
	default:
		p.Cost, err = r.namedCost(layoutOf(l))
	}
	return p, err
}

// correct follows an attempt. It adapts the parts whose budgets have gained or lost slots, and
// creates the declared budgets that were deleted. It reports whether another attempt may succeed.
func (j *joint) correct(ctx context.Context, requests []Request) (corrected bool) {
	for i, m := range j.members {
		switch d := j.each[i]; {
		case m.limiter == nil:
		case errors.Is(d.Err, client.ErrCost):
			p := &j.parts[i].Request
			if next, err := j.partRequest(m.limiter, m.Request); err == nil && next.Hold != p.Hold {
				p.Cost, p.Hold, corrected = next.Cost, next.Hold, true
			}
		case d.Outcome == UnknownBudget:
			// The handler is called again only if the budget was created.
			j.each[i] = j.service.resolveAndCall(ctx, requests[i], func(context.Context, Request) Decision {
				first := d
				d = Decision{Outcome: Allowed}
				return first
			})
			if j.each[i].Outcome == Allowed {
				j.service.limiters.changes.Report(ctx, rpc.Change{Budget: m.Budget})
				corrected = true
			}
		}
	}
	return corrected
}

// admit decides on the parts. Whenever the MaxWait of some requests ends, it starts over with only
// the others waiting.
func (j *joint) admit(ctx context.Context) {
	for wait := j.setWaits(); wait > 0; wait = j.setWaits() {
		j.service.waiting.Add(1)
		waiting, cancel := context.WithTimeout(ctx, wait)
		results, err := client.AdmitAll(waiting, j.parts...)
		expired := err != nil && waiting.Err() != nil && ctx.Err() == nil
		cancel()
		j.service.waiting.Add(-1)
		if !expired {
			if j.record(results, err); err == nil {
				j.reauthorize(ctx)
			}
			return
		}
	}
	j.record(client.AdmitAll(ctx, j.parts...))
}

// setWaits sets the wait policies. It returns the time until the next MaxWait ends, or 0.
func (j *joint) setWaits() (next time.Duration) {
	for i := range j.members {
		m, wait := &j.members[i], &j.parts[i].Request.Wait
		if *wait = client.WaitForDecision; m.MaxWait == 0 {
			continue
		}
		if left := m.waitLeft(); left > 0 {
			*wait, next = m.waitPolicy(), min(left, cmp.Or(next, left))
		}
	}
	return next
}

// record takes the results of client.AdmitAll.
func (j *joint) record(results []client.Result, err error) {
	for i, res := range results {
		l := j.members[i].limiter
		switch {
		case l == nil:
			continue
		case res.Verdict == 0:
			j.each[i] = rejection(err)
		default:
			j.each[i] = decisionOf(res.Decision, nil)
		}
		if j.each[i].setPolicy(l); res.Slot != nil {
			j.slots = append(j.slots, res.Slot)
		}
	}
}

// reauthorize rejects the requests whose caller has lost its permission while it waited.
func (j *joint) reauthorize(ctx context.Context) {
	for i, m := range j.members {
		if _, err := j.service.reauthorize(ctx, m.Request, resource{}); err != nil {
			j.each[i] = rejection(err)
		}
	}
}

// release releases the slots and the limiters.
func (j *joint) release() {
	for _, slot := range j.slots {
		slot.Release()
	}
	for i := range j.members {
		if entry := j.members[i].entry; entry != nil {
			entry.release()
		}
	}
}
