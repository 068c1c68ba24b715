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
	if p.cfg.Sink == nil {
		return
	}
	e := trace.Event{Kind: trace.KindBatchSend, At: a.sent.Mono, Session: uint64(p.cfg.Session),
		Attempt: a.number, Floor: a.floor}
	if a.batch != nil {
		e.Serial = a.batch.serial
	}
	p.cfg.Sink(e)
}

func (p *Pipeline) traceGiveUp(id direct.ItemID) {
	if p.cfg.Sink != nil {
		p.cfg.Sink(trace.Event{Kind: trace.KindBatchGiveUp, At: p.cfg.Now().Mono,
			Session: uint64(p.cfg.Session), Serial: id.Serial, Item: int64(id.Item)})
	}
}

// admissionTrace records the admissions of one batch. A nil admissionTrace records nothing.
type admissionTrace struct {
	sink  trace.Sink
	terms *Terms
	event trace.Event // the last one; the next differs only in the fields of its part
	// budget and cost are those of event, so that equal costs are formatted once.
	budget *Budget
	cost   []budget.Credits
	items  direct.ItemReader
	parts  []direct.Part // of the current item
}

func (p *Pipeline) newAdmissionTrace(b *batch, a *attempt, now lease.Reading) *admissionTrace {
	if p.cfg.Sink == nil {
		return nil
	}
	t := &admissionTrace{sink: p.cfg.Sink, terms: b.terms, event: trace.Event{
		Kind: trace.KindBatchAdmit, At: now.Mono, Session: uint64(p.cfg.Session), Serial: b.serial,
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
		e, of := &t.event, &t.terms.budgets[part.Session]
		if of != t.budget || !slices.Equal(t.cost, part.Cost) {
			t.budget, e.Costs = of, direct.TraceCosts(of.Limits, part.Cost)
			t.cost = append(t.cost[:0], part.Cost...)
		}
		e.Item, e.Part = int64(index), int64(i)
		t.sink(*e)
	}
}
