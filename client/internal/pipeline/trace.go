package pipeline

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// traceSend records an attempt that is about to be sent. The batches that its floor passes were
// recorded before the attempt was made.
func (p *Pipeline) traceSend(a *attempt) {
	if p.cfg.Sink == nil || len(a.terms) == 0 {
		return
	}
	e := trace.Event{Kind: trace.KindBatchSend, At: a.sent.Mono,
		Session: uint64(a.terms[0].session.ID()), Attempt: a.number, Floor: a.floor}
	if a.batch != nil {
		e.Serial = a.batch.serial
	}
	p.cfg.Sink(e)
}

func (p *Pipeline) traceGiveUp(carrier *Session, id direct.ItemID) {
	if p.cfg.Sink != nil {
		p.cfg.Sink(trace.Event{Kind: trace.KindBatchGiveUp, At: p.cfg.Now().Mono,
			Session: uint64(carrier.ID()), Serial: id.Serial, Item: int64(id.Item)})
	}
}

// admissionTrace records the admissions of one batch. A nil admissionTrace records nothing.
type admissionTrace struct {
	sink  trace.Sink
	terms []*Terms
	holds []direct.Hold // of the current item and later ones
	event trace.Event   // the last one; the next differs only in the fields of its part
	// budget and cost are those of event, so that equal costs are formatted once.
	budget *Terms
	cost   []budget.Credits
	items  direct.ItemReader
	parts  []direct.Part // of the current item
}

func (p *Pipeline) newAdmissionTrace(b *batch, a *attempt, now lease.Reading) *admissionTrace {
	if p.cfg.Sink == nil {
		return nil
	}
	t := &admissionTrace{sink: p.cfg.Sink, terms: b.terms, holds: b.holds, event: trace.Event{
		Kind: trace.KindBatchAdmit, At: now.Mono, Session: uint64(b.carrier().ID()), Serial: b.serial,
		Attempt: a.number, Elapsed: int64(a.response.Elapsed)}}
	t.items.Reset(string(b.encoded))
	return t
}

// next moves to the next item that was sent.
func (t *admissionTrace) next() {
	if t != nil {
		t.parts = t.items.Next()
	}
}

// record records that the current item was admitted.
func (t *admissionTrace) record(index int) {
	if t == nil {
		return
	}
	for i, part := range t.parts {
		e, of := &t.event, t.terms[part.Session]
		t.omitHeld(index, i, of.limits, part.Cost)
		if of != t.budget || !slices.Equal(t.cost, part.Cost) {
			t.budget, e.Costs = of, direct.TraceCosts(of.limits, part.Cost)
			t.cost = append(t.cost[:0], part.Cost...)
		}
		e.Item, e.Part = int64(index), int64(i)
		t.sink(*e)
	}
}

// omitHeld clears the costs that a part's hold covers. To the trace, those are a reservation.
func (t *admissionTrace) omitHeld(item, part int, limits []budget.Limit, cost []budget.Credits) {
	for len(t.holds) > 0 && t.holds[0].Item < item {
		t.holds = t.holds[1:]
	}
	if len(t.holds) == 0 || t.holds[0].Item != item || t.holds[0].Part != part {
		return
	}
	for i := range cost {
		if t.holds[0].Covers(&limits[i]) {
			cost[i] = 0
		}
	}
	t.holds = t.holds[1:]
}
