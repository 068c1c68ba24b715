package fsm

import (
	"time"

	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// This file builds the trace events of a Decide command. Package trace says what each event means.

func (s *State) emitBatch(b *direct.Batch) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindBatch, Session: uint64(b.Sessions[0].ID),
			Serial: b.Serial, Floor: b.Floor})
	}
}

func (s *State) emitBatchReplay(b *direct.Batch, elapsed time.Duration) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindBatchReplay, Session: uint64(b.Sessions[0].ID),
			Serial: b.Serial, Elapsed: int64(elapsed)})
	}
}

func (s *State) emitUnused(id lease.SessionID, b *batches.Batch, c batches.Charge, ok bool) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindUnused, Session: uint64(id), Serial: b.Serial,
			Item: int64(c.Item), Limit: b.Terms[c.Terms].Limit, Key: c.Key, Amount: int64(c.Amount),
			OK: ok})
	}
}

// emitCharge reports a draw of the current item, which was just charged unless it is free or held.
func (d *decider) emitCharge(w *draw) {
	if d.s.sink == nil {
		return
	}
	l, ev := w.limit, d.s.newEvent(trace.KindCharge)
	ev.Item, ev.Part, ev.Limit, ev.Key = int64(d.item), int64(w.part), l.Serial(), w.Key
	if name := d.sessions[d.parts[w.part].Session].Budget; name != l.Budget() {
		ev.Budget = name
	}
	if w.Cost > 0 && !w.held {
		ev.Window, ev.Amount = int64(l.Terms.Window), int64(w.Cost)
		ev.TTL, ev.Timed = int64(w.TTL), l.Terms.Timed()
		stateTerms(ev, l.Limit.Terms(w.Key), w.Amount)
	}
}

// emitFreeParts reports the parts of the current item that have no draw.
func (d *decider) emitFreeParts() {
	if d.s.sink == nil {
		return
	}
	for i := range d.parts {
		if p := &d.parts[i]; len(p.Cost) == 0 {
			d.s.emit(trace.Event{Kind: trace.KindCharge, Item: int64(d.item), Part: int64(i),
				Budget: d.sessions[p.Session].Budget})
		}
	}
}

// emitDenial reports the limit that has denied the current item.
func (d *decider) emitDenial() {
	if d.s.sink == nil {
		return
	}
	w := &d.draws[d.answer.Limit]
	d.s.emit(trace.Event{Kind: trace.KindReject, Item: int64(d.item), Limit: w.limit.Serial(),
		Key: w.Key, N: int64(w.Need), Amount: int64(w.Left), Kept: int64(w.Reserved),
		Own: int64(w.Amount), TTL: int64(d.answer.Duration), Timed: w.limit.Terms.Timed()})
}
