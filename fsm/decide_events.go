package fsm

import (
	"time"

	"github.com/leased-io/leased/budget"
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
		ev := storedChargeEvent(trace.KindUnused, id, b, c)
		ev.OK = ok
		s.emit(ev)
	}
}

func (s *State) emitConfirm(
	id lease.SessionID, b *batches.Batch, c batches.Charge, until budget.Instant,
) {
	if s.sink != nil {
		ev := storedChargeEvent(trace.KindConfirm, id, b, c)
		ev.Until = int64(until)
		s.emit(ev)
	}
}

func storedChargeEvent(
	kind trace.Kind, id lease.SessionID, b *batches.Batch, c batches.Charge,
) trace.Event {
	return trace.Event{Kind: kind, Session: uint64(id), Serial: b.Serial, Item: int64(c.Item),
		Limit: b.Terms[c.Terms].Limit, Key: c.Key, Amount: int64(c.Amount)}
}

// emitGrant reports every part of the current item, each with its charges.
func (d *decider) emitGrant() {
	if d.s.sink == nil {
		return
	}
	draws := d.draws
	for part := range d.parts {
		d.emitDecision(part, true)
		for ; len(draws) > 0 && draws[0].part == part; draws = draws[1:] {
			w, l := &draws[0], draws[0].limit
			ev := d.s.newEvent(trace.KindCharge)
			ev.Limit, ev.Key = l.Serial(), w.Key
			if w.Cost > 0 {
				ev.Window, ev.Amount, ev.Own = int64(l.Terms.Window), int64(w.Cost), int64(w.Amount)
				ev.Lease, ev.TTL, ev.Timed = uint64(l.Terms.ID), int64(w.TTL), l.Terms.Timed()
			}
		}
	}
}

// emitDenial reports the part and the limit that have denied the current item.
func (d *decider) emitDenial() {
	if d.s.sink == nil {
		return
	}
	w := &d.draws[d.answer.Limit]
	d.emitDecision(w.part, false)
	d.s.emit(trace.Event{Kind: trace.KindReject, Limit: w.limit.Serial(), Key: w.Key,
		N: int64(w.Need), Amount: int64(w.Left), Kept: int64(w.Reserved), Own: int64(w.Amount),
		TTL: int64(d.answer.Duration), Timed: w.limit.Terms.Timed()})
}

func (d *decider) emitDecision(part int, granted bool) {
	p, sessions := &d.parts[part], d.batch.Sessions
	ev := d.s.newEvent(trace.KindDecision)
	ev.Session, ev.Serial = uint64(sessions[0].ID), d.batch.Serial
	ev.Item, ev.Part, ev.OK = int64(d.item), int64(part), granted
	if id := sessions[p.Session].ID; id != sessions[0].ID {
		ev.PartSession = uint64(id)
	}
	ev.Key, ev.Labels = direct.TraceKey(p.Key)
}
