package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

const (
	// maxOpenBatches bounds the batches of a process that wait for a response.
	maxOpenBatches = 3
	// batchAttempts is how often a batch is sent before its callers leave.
	batchAttempts = 4
)

// withDirect has the processes of some schedules make direct decisions beside their leases. It
// draws from a source of its own, as withKinds does.
func withDirect(o Options) Options {
	r := rand.New(rand.NewPCG(o.Seed, 0xd14ec7))
	if o.Upgrade > 0 && r.IntN(3) == 0 {
		o.Direct = o.Limits[0].Per / time.Duration(1+r.IntN(6))
	}
	return o
}

// decider is the part of a process's life that makes direct decisions. The real client has
// goroutines and timers, so this is a second implementation of its side of the protocol.
type decider struct {
	p    *process
	life int
	// sessions has the session of the batches and, after an edit of the budget, the one that was
	// opened to learn the new limits. Some parts name that one.
	sessions []direct.Session
	limits   []budget.Limit
	levels   budget.Levels
	opening  int64 // the true instant until which an OpenSession is awaited

	serial uint64
	open   []*openBatch // by serial
	unused []direct.ItemID
}

// openBatch is a batch without a response. A serial of 0 only refunds and confirms.
type openBatch struct {
	direct.Batch
	limits []budget.Limit
	items  [][]direct.Part
	// requests are the parts of the items, as the oracle knows them.
	requests [][]request
	sent     []lease.Reading // by attempt, from 1
}

// batchAttempt is the client of one letter with a batch.
type batchAttempt struct {
	*decider
	batch   *openBatch
	attempt uint64
}

// decideDirectly is a group of requests that arrives at a process.
func (p *process) decideDirectly() {
	if p.asleep > p.w.now {
		return
	}
	if p.decider == nil || p.decider.life != p.life {
		p.decider = &decider{p: p, life: p.life}
	}
	switch d := p.decider; {
	case d.limits == nil:
		d.openSession()
	case len(d.open) < maxOpenBatches:
		d.serial++
		b := d.draw()
		d.open = append(d.open, b)
		d.transmit(b)
	}
}

func (d *decider) ways() (there, back *way) { return d.p.ways() }

func (d *decider) isAlive() bool { return d.p.decider == d && d.life == d.p.life }

func (d *decider) post(from client, cmd fsm.Command) {
	l := d.p.letter(cmd)
	l.from = from
	d.p.w.send(l)
}

func (d *decider) openSession() {
	if w := d.p.w; d.opening <= w.now {
		d.opening = w.now + int64(w.o.Patience)
		d.post(d, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b", Parent: d.p.key != ""}})
	}
}

// told takes the result of an OpenSession.
func (d *decider) told(y *reply) {
	r := y.result
	if y.to.cmd.OpenSession == nil || r.Code != fsm.CodeDone || d.limits != nil {
		return
	}
	d.sessions = append(slices.Clone(d.sessions[:min(1, len(d.sessions))]),
		direct.Session{ID: r.Session, Revision: r.Revision})
	d.sessions[0].Revision, d.limits, d.levels = r.Revision, r.Limits, r.Levels
}

// close ends the session of the batches. The decider admits nothing afterwards.
func (d *decider) close() {
	if d != nil && d.isAlive() && len(d.sessions) > 0 {
		d.post(d, fsm.Command{Return: &fsm.Return{Session: d.sessions[0].ID, Close: true}})
	}
}

// draw returns the next batch. Some of its decisions have two parts.
func (d *decider) draw() *openBatch {
	w := d.p.w
	b := &openBatch{limits: d.limits, Batch: direct.Batch{Sessions: d.sessions, Serial: d.serial,
		TTL: 1 + w.spread(w.o.Limits[0].Per/8)}}
	for range 1 + w.rng.IntN(3) {
		part, r := d.drawPart()
		parts, requests := []direct.Part{part}, []request{r}
		if w.rng.IntN(6) == 0 {
			part, r = d.drawPart()
			parts, requests = append(parts, part), append(requests, r)
		}
		b.requests = append(b.requests, requests)
		b.items, b.Items = append(b.items, parts), direct.AppendItem(b.Items, parts...)
	}
	if w.odds(w.o.Queue) {
		b.Reserved = []direct.Reserved{{Amount: 1 + budget.Credits(w.rng.IntN(3))}}
	}
	return b
}

func (d *decider) drawPart() (direct.Part, request) {
	w := d.p.w
	part := direct.Part{Session: w.rng.IntN(len(d.sessions))}
	if w.o.Keys > 0 {
		part.Key = fmt.Sprintf("k%d", w.rng.IntN(w.o.Keys+1))
	}
	r := request{key: part.Key, team: d.p.team, limits: d.limits, levels: d.levels}
	if len(w.o.Above) > 0 {
		part.Key = direct.EncodeLabels(
			budget.Labels{{Name: "key", Value: part.Key}, {Name: "team", Value: d.p.team}})
	}
	hasOwn := w.rng.IntN(6) == 0
	for i, l := range d.limits {
		cost := budget.Credits(w.rng.Int64N(int64(l.Amount)/8 + 2))
		if i == 0 {
			cost = max(1, cost)
		}
		part.Cost = append(part.Cost, cost)
		if hasOwn && l.Kind == budget.KindBucket {
			part.Amounts = append(part.Amounts, 0)
		} else if hasOwn {
			part.Amounts = append(part.Amounts, budget.Credits(w.rng.Int64N(int64(l.Amount)+2)))
		}
	}
	equalizeByMetric(part.Cost, d.limits)
	r.cost = part.Cost
	return part, r
}

// transmit is one attempt of a batch (R7). Another one follows if no response comes.
func (d *decider) transmit(b *openBatch) {
	w, batch := d.p.w, b.Batch
	batch.Floor, batch.Unused = d.serial+1, slices.Clone(d.unused)
	if len(d.open) > 0 {
		batch.Floor = d.open[0].Serial
	}
	b.sent = append(b.sent, d.p.reading())
	attempt := uint64(len(b.sent))
	d.record(b, trace.Event{Kind: trace.KindBatchSend, Attempt: attempt, Floor: batch.Floor})
	d.post(&batchAttempt{d, b, attempt}, fsm.Command{Decide: &batch})
	w.after(5*time.Millisecond+w.spread(w.o.Patience), once(func() {
		d.p.awake(once(func() { d.timeOut(b) }), 0)
	}), 0)
}

func (d *decider) timeOut(b *openBatch) {
	switch {
	case !d.isAlive() || !slices.Contains(d.open, b):
	case len(b.sent) < batchAttempts:
		d.transmit(b)
	default:
		for item := range b.items {
			d.giveUp(b, item)
		}
		d.closeBatch(b)
	}
}

func (d *decider) closeBatch(b *openBatch) {
	d.open = slices.DeleteFunc(d.open, func(other *openBatch) bool { return other == b })
}

func (d *decider) giveUp(b *openBatch, item int) {
	d.record(b, trace.Event{Kind: trace.KindBatchGiveUp, Item: int64(item)})
	if len(d.unused) < direct.MaxUnused {
		d.unused = append(d.unused, direct.ItemID{Serial: b.Serial, Item: item})
	}
}

func (a *batchAttempt) told(y *reply) {
	a.p.awake(once(func() { a.answered(y.to.cmd.Decide, y.result) }), 0)
}

// answered takes the first response to a batch, and drops the others (R9).
func (a *batchAttempt) answered(sent *direct.Batch, r *fsm.Result) {
	d, b := a.decider, a.batch
	if !d.isAlive() || !slices.Contains(d.open, b) {
		return
	}
	d.unused = slices.DeleteFunc(d.unused, func(id direct.ItemID) bool {
		return slices.Contains(sent.Unused, id)
	})
	switch {
	case r.Code == fsm.CodeDone:
		a.admit(r.Decided)
	case r.Code == fsm.CodeUnknownSession && r.Limit == 0:
		d.p.decider = nil
		return
	case r.Code == fsm.CodeInvalid:
		d.p.w.judge.violate(&trace.Event{At: d.p.w.now}, "a batch is invalid: %s", r.Detail)
	default:
		d.limits = nil
	}
	d.closeBatch(b)
	if len(d.open) == 0 && (len(d.unused) > 0 || r.Decided != nil && r.Decided.Confirm) {
		d.transmit(&openBatch{Batch: direct.Batch{Sessions: d.sessions[:1]}})
	}
}

// admit admits the granted requests at one clock reading, if they are in time (R5 to R7, R10).
func (a *batchAttempt) admit(decided *fsm.Decided) {
	w, b := a.p.w, a.batch
	now, sent := a.p.reading(), b.sent[a.attempt-1]
	var answer direct.Answer
	answers := direct.NewAnswerReader(decided.Answers)
	for item := 0; answers.Next(&answer); item++ {
		if answer.Verdict != direct.Granted {
			continue
		}
		ttl := int64(answer.Duration - decided.Elapsed)
		life := ttl / (1_000_000 + w.o.DriftPPM) * (1_000_000 - w.o.DriftPPM)
		if max(now.Mono-sent.Mono, now.Wall-sent.Wall) >= life || w.rng.IntN(8) == 0 {
			a.giveUp(b, item) // it is late, or its caller has left
			continue
		}
		for i, part := range b.items[item] {
			a.record(b, trace.Event{Kind: trace.KindBatchAdmit, Item: int64(item), Part: int64(i),
				Costs: direct.TraceCosts(b.limits, part.Cost), Attempt: a.attempt,
				Elapsed: int64(decided.Elapsed)})
		}
		w.checkDebits(&w.judge.directDebits, b.requests[item]...)
	}
}

// record shows an event of a batch to the judges, at the instants that process.sink uses.
func (d *decider) record(b *openBatch, e trace.Event) {
	w := d.p.w
	e.At, e.Session, e.Serial = w.now, uint64(b.Sessions[0].ID), b.Serial
	w.judge.see(&e)
	if w.o.Local {
		e.At = d.p.mono.at(w.now) + recorderBorn
	}
	if w.record != nil {
		w.record(d.p.name, e)
	}
}
