package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

// errands are clients that hold no state: they reserve in the log, and say what they used soon or
// late, once or twice, or never. They admit nothing that the oracle sees: what they are charged is
// spent to it.
type errands struct {
	w *world
	c *cluster

	there, back way

	number uint64
	// closed is what was first told of each reservation that was not open any more, and begun when it
	// was first asked for.
	closed map[fsm.ReservationID]fsm.ReservationStatus
	begun  map[fsm.ReservationID]int64
}

// errandTries is how often each command is sent: messages are lost.
const errandTries = 3

// withErrands has some schedules hold reservations in the log. It draws from a source of its own,
// as withKinds does.
func withErrands(o Options) Options {
	r := rand.New(rand.NewPCG(o.Seed, 0xe44a))
	if r.IntN(reserving) > 0 || !o.onlyWindows() || o.Healed > 0 {
		return o // what is owed after the faults is repaid first, whoever waits
	}
	o.Errands, o.Upgrade = o.Limits[0].Per/time.Duration(1+r.IntN(6)), time.Nanosecond
	return o
}

// begin is an errand: what follows is drawn at once.
func (e *errands) begin() {
	e.number++
	r := fsm.Reserve{Whom: fsm.OpenSession{Budget: "b"},
		Lifetime: fsm.MinReservationLifetime + e.w.spread(4*e.w.o.Limits[0].Per)}
	binary.BigEndian.PutUint64(r.ID[:], e.number)
	e.begun[r.ID] = e.w.now
	if e.w.o.Keys > 0 {
		r.Whom.Key = "k0"
	}
	s := fsm.Settle{ID: r.ID, Cancel: e.w.rng.IntN(8) == 0}
	for _, l := range e.w.o.Limits { // in the order of their names
		n := 1 + budget.Credits(e.w.rng.Int64N(int64(l.Amount)/4+1))
		if k := len(r.Cost); k > 0 && r.Cost[k-1].Name >= l.Metric {
			continue
		}
		r.Cost = append(r.Cost, fsm.Cost{Name: l.Metric, N: n})
		s.Used = append(s.Used,
			fsm.Cost{Name: l.Metric, N: budget.Credits(e.w.rng.Int64N(2*int64(n) + 1))})
	}
	e.say(fsm.Command{Reserve: &r}, 0)
	if e.w.rng.IntN(8) == 0 {
		return // it dies
	}
	runs := e.w.spread(2 * e.w.o.Limits[0].Per)
	e.say(fsm.Command{Settle: &s}, runs)
	if e.w.rng.IntN(4) == 0 { // somebody else says that all was used
		e.say(fsm.Command{Settle: &fsm.Settle{ID: r.ID}}, runs)
	}
}

// say sends a command in a while, and again after that.
func (e *errands) say(cmd fsm.Command, in time.Duration) {
	for range errandTries {
		e.w.after(in, once(func() {
			l := e.w.letters.one()
			l.from, l.c, l.cmd = e, e.c, cmd
			e.w.send(l)
		}), 0)
		in += e.w.spread(e.w.o.Patience)
	}
}

func (e *errands) ways() (there, back *way) { return &e.there, &e.back }

// told holds what it is told of a reservation that is closed against what it was told before, for
// as long as that is surely remembered. After that, a late copy of its beginning makes a new one.
func (e *errands) told(y *reply) {
	is := y.result.Reservation
	if is == nil || is.State == fsm.ReservationOpen {
		return
	}
	var id fsm.ReservationID
	if y.to.cmd.Reserve != nil {
		id = y.to.cmd.Reserve.ID
	} else {
		id = y.to.cmd.Settle.ID
	}
	was, known := e.closed[id]
	switch {
	case !known:
		e.closed[id] = *is
	case !reflect.DeepEqual(was, *is) && e.w.now-e.begun[id] < int64(fsm.ReservationMemory):
		e.w.judge.violate(&trace.Event{At: e.w.now}, "reservation %x was closed as %+v, and then "+
			"as %+v", id, was, *is)
	}
}
