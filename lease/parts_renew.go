package lease

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/trace"
)

// This file acquires, renews and releases parts. The asks are part of ordinary requests, so R5 to
// R9 apply to them.

// A holder learns from a renewal that other sessions need its parts. It therefore renews four times
// per period, but no more often than these intervals allow.
const (
	partsRenewInterval = 2 * time.Second
	partsIdleInterval  = 8 * time.Second        // without recent demand
	partsPollInterval  = time.Second            // while it has too few parts, or too many
	partsRiseInterval  = 100 * time.Millisecond // after its demand has outgrown its last ask
)

// partsLease is the state of a limit's parts that ends with the session.
type partsLease struct {
	end     Reading        // of the lease's life (R6, R7)
	granted bool           // the session has held parts of the limit
	target  budget.Credits // see parts.Grant
	spent   budget.Credits // see parts.Ask

	// ask is the latest ask. It was made in the request seq, at the Reading.Mono askedAt.
	ask     parts.Ask
	seq     uint64
	askedAt int64
	// urgent says that the next ask is due at once.
	urgent bool
}

// syncParts follows a change of the limits or rules.
func (h *Holder) syncParts() {
	for i := range h.states {
		l := &h.states[i]
		if !h.IsRegional() || !h.rules.Regional.UsesParts(l.limit) {
			h.dropParts(l)
			continue
		}
		if h.parts == nil {
			h.parts = &partsState{retryAt: math.MaxInt64}
		}
		if l.parts == nil {
			l.parts = &heldParts{}
		}
		l.parts.demand.SetPeriod(l.limit.Memory())
		h.releaseParts(l.parts, h.rules.Regional.MaxParts(l.limit))
		l.parts.urgent = l.parts.seq > 0
	}
}

// releaseParts gives up all but keep parts (P3). The next ask reports that.
func (h *Holder) releaseParts(p *heldParts, keep budget.Credits) {
	if keep >= p.pool.Size() {
		return
	}
	if h.request.outstanding { // its response may still renew them
		p.pool.Shrink(keep)
	} else {
		p.pool.Release(h.rec.at, keep)
	}
	p.urgent = true
	h.rec.partsEvent(p, trace.Event{Kind: trace.KindPartsRelease, Kept: int64(keep)})
}

// endParts gives up a limit's parts because the session ends.
func (h *Holder) endParts(l *limitState) {
	if p := l.parts; p != nil {
		h.releaseParts(p, 0)
		p.pool, p.partsLease = parts.Pool{}, partsLease{}
	}
}

// ReleasedParts describes the parts that Close has given up. The caller sends it with the returns.
func (h *Holder) ReleasedParts() []PartsAsk {
	if h.parts == nil || h.state != Closed {
		return nil
	}
	return h.parts.releases
}

// dropParts gives up the parts of a limit that was removed or no longer uses any, or at Close.
func (h *Holder) dropParts(l *limitState) {
	p := l.parts
	if p == nil {
		return
	}
	h.releaseParts(p, 0)
	h.meterParts(l)
	if s := h.parts; p.seq > 0 && len(s.releases) < budget.MaxLimits { // otherwise they expire
		s.releases = append(s.releases,
			parts.Ask{Limit: p.ask.Limit, Spent: p.spent, Cooldown: p.pool.TakeCooldown()})
	}
	l.parts = nil
}

// meterParts makes the next request report the use of a limit's parts to the usage history.
func (h *Holder) meterParts(l *limitState) {
	if p := l.parts; p != nil && p.granted {
		h.rec.corrections.add(l, p.unmetered)
		p.unmetered = 0
	}
}

// partsDemand returns the limit's demand, capped at what can be granted. Unused parts serve no
// other process, so headroom above the minimum must leave a spareShares-th of the limit available.
func (h *Holder) partsDemand(now Reading, l *limitState) parts.Estimate {
	e := l.parts.demand.Estimate(now.Mono, h.rules.Regional.Survive)
	most := h.rules.Regional.MaxParts(l.limit)
	// All holders see the same balance, so each takes only its share of a surplus or deficit.
	share := (l.unleased(now) - l.bound()/spareShares) / l.holders()
	affordable := max(e.Minimum, l.parts.pool.Size()+share)
	e.Need, e.Want = min(e.Need, most, affordable), min(e.Want, most, affordable)
	if e.Need == most && most > 1 && 3*e.Mean < 2*float64(most) {
		e.Need-- // mostly headroom, so the limiter is not saturated: see parts.Ask
	}
	return e
}

// partsDueAt returns the Reading.Mono at which an ask for parts is due, or math.MaxInt64.
func (h *Holder) partsDueAt(now Reading) int64 {
	at := int64(math.MaxInt64)
	switch {
	case h.parts == nil:
		return at
	case len(h.parts.releases) > 0:
		return now.Mono
	}
	for i := range h.states {
		at = min(at, h.askDueAt(now, &h.states[i]))
	}
	return at
}

// askDueAt is partsDueAt for one limit.
func (h *Holder) askDueAt(now Reading, l *limitState) int64 {
	p := l.parts
	if p == nil || l.life == 0 {
		return math.MaxInt64
	}
	e, size := h.partsDemand(now, l), p.pool.Size()
	interval := min(max(l.limit.Memory()/4, partsRenewInterval), parts.MaxRenewInterval)
	switch {
	case !p.urgent && e.Want == 0 && size == 0:
		return math.MaxInt64
	case p.urgent || p.seq == 0:
		return now.Mono
	case e.Need > size && e.Need > p.ask.Need+p.ask.Need/4:
		interval = partsRiseInterval
	case size < p.target, size > e.Want+e.Want/8:
		interval = partsPollInterval
	case e.Idle:
		interval = max(interval, partsIdleInterval)
	}
	return after(p.askedAt, interval)
}

// partsAsks returns the asks of the next request. If one limit is due, all are renewed.
func (h *Holder) partsAsks(now Reading) []parts.Ask {
	if now.Mono < h.partsDueAt(now) {
		return nil
	}
	asks, inUse := h.parts.releases, false
	h.parts.releases = nil
	for i := range h.states {
		l, p := &h.states[i], h.states[i].parts
		inUse = inUse || p != nil
		if h.askDueAt(now, l) == math.MaxInt64 ||
			slices.ContainsFunc(asks, func(a parts.Ask) bool { return a.Limit == l.life }) {
			continue
		}
		e := h.partsDemand(now, l)
		h.releaseParts(p, e.Want)
		h.meterParts(l)
		p.ask = parts.Ask{Limit: l.life, Keep: p.pool.Size(), Need: e.Need, Want: e.Want, Spent: p.spent,
			Cooldown: p.pool.TakeCooldown()}
		p.seq, p.askedAt, p.urgent = h.request.seq, now.Mono, false
		asks = append(asks, p.ask)
	}
	if !inUse {
		h.parts = nil
	}
	return asks
}

// acceptParts replaces the leases of parts with those of an answer. Each has a life from the send
// of the attempt that was answered (R6, R7).
func (h *Holder) acceptParts(a attempt, answer Answer) {
	drift := max(h.driftPPM, answer.DriftPPM)
	for i := range h.states {
		p := h.states[i].parts
		if p == nil || p.seq != a.seq {
			continue
		}
		j := slices.IndexFunc(answer.Parts, func(g parts.Grant) bool { return g.Limit == p.ask.Limit })
		if j < 0 {
			continue
		}
		g := answer.Parts[j]
		p.target = max(0, g.Target)
		if g.Size < 1 || g.Size > p.ask.Want || g.Period <= 0 || g.Period > budget.MaxLease {
			h.releaseParts(p, 0)
			continue
		}
		life := Life(min(g.TTL, budget.MaxRegionalLease), drift)
		p.pool.Accept(g, drift)
		p.end, p.granted = a.start.plus(life), true
		h.rec.partsEvent(p, trace.Event{Kind: trace.KindPartsAccept, Seq: a.seq, Attempt: a.id,
			Amount: int64(g.Size), Per: int64(g.Period), TTL: int64(g.TTL), Life: int64(life)})
		h.releaseParts(p, p.target)
	}
}
