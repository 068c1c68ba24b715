// Package directleases rewrites the trace events of direct decisions as those of equivalent leases:
// one lease for each charge, which is admitted whole or not at all. The simulation's oracle thereby
// covers direct decisions too. The trace checker does not use it.
package directleases

import (
	"maps"

	"github.com/leased-io/leased/trace"
)

// firstID is the id of the first lease that stands for a charge. No real lease has such an id.
const firstID = 1 << 62

// Translator rewrites the events of one run. It takes each event of the log once, and a client's
// event after the entry that it rests on. The zero value is ready for use.
type Translator struct {
	sessions map[uint64]*session
	current  trace.Event // the latest batch
	charges  uint64
}

type session struct {
	floor   uint64
	batches map[uint64]batch // by serial
}

// batch has the charges of each item.
type batch map[int64][]charge

type charge struct {
	lease, limit   uint64
	key            string
	window, amount int64
	refunded       bool
}

// Translate calls emit with the grants, returns and admissions of leases that an event of a direct
// decision stands for. They have Direct set. The admission of an unknown grant has the lease id 0.
func (t *Translator) Translate(e *trace.Event, emit func(*trace.Event)) {
	switch e.Kind {
	case trace.KindBatch:
		// The events of this batch may still name those that its floor confirms.
		s := t.session(e.Session)
		maps.DeleteFunc(s.batches, func(serial uint64, _ batch) bool { return serial < s.floor })
		s.floor = max(s.floor, e.Floor)
		t.current = *e
	case trace.KindCharge:
		t.charge(e, emit)
	case trace.KindUnused:
		t.refund(e, emit)
	case trace.KindBatchAdmit:
		t.admit(e, emit)
	}
}

func (t *Translator) session(id uint64) *session {
	if t.sessions == nil {
		t.sessions = make(map[uint64]*session)
	}
	if t.sessions[id] == nil {
		t.sessions[id] = &session{batches: make(map[uint64]batch)}
	}
	return t.sessions[id]
}

func (t *Translator) batch(e *trace.Event) batch {
	s := t.session(e.Session)
	if s.batches[e.Serial] == nil {
		s.batches[e.Serial] = batch{}
	}
	return s.batches[e.Serial]
}

func (t *Translator) charge(e *trace.Event, emit func(*trace.Event)) {
	b, item := t.batch(&t.current), e.Item
	if b[item] == nil {
		b[item] = []charge{} // a grant without costs is known too
	}
	if e.Amount == 0 {
		return
	}
	grant := *e
	grant.Kind, grant.Session, grant.Direct = trace.KindGrant, t.current.Session, true
	grant.Lease = firstID + t.charges
	t.charges++
	b[item] = append(b[item],
		charge{lease: grant.Lease, limit: e.Limit, key: e.Key, window: e.Window, amount: e.Amount})
	emit(&grant)
}

func (t *Translator) refund(e *trace.Event, emit func(*trace.Event)) {
	charges := t.batch(e)[e.Item]
	for i := range charges {
		if c := &charges[i]; !c.refunded && c.limit == e.Limit && c.key == e.Key &&
			c.amount == e.Amount {
			c.refunded = true
			back := c.event(trace.KindReturn, e, 0)
			back.Limit, back.Key, back.Amount, back.OK = c.limit, c.key, c.amount, e.OK
			emit(back)
			return
		}
	}
}

// admit admits all charges of a decision with its first part.
func (t *Translator) admit(e *trace.Event, emit func(*trace.Event)) {
	if e.Part > 0 {
		return
	}
	charges, known := t.batch(e)[e.Item]
	if !known {
		charges = []charge{{}}
	}
	for _, c := range charges {
		emit(c.event(trace.KindAdmit, e, c.amount))
	}
}

func (c *charge) event(kind trace.Kind, of *trace.Event, n int64) *trace.Event {
	return &trace.Event{Kind: kind, At: of.At, Session: of.Session, Lease: c.lease, Window: c.window,
		N: n, Direct: true}
}
