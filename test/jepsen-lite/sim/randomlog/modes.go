package randomlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

// Mode selects the features that a log uses beside leases and edits.
type Mode string

// partsMode has regional limiters, which record into a file of their own.
const partsMode Mode = "parts"

// modes configure a log for each mode.
var modes = map[Mode]func(l *log, seed uint64){
	"leases":       func(*log, uint64) {},
	"slots":        func(l *log, _ uint64) { l.slots = true },
	"reservations": func(l *log, _ uint64) { l.errands = true },
	"calendar":     func(l *log, _ uint64) { l.calendar, l.wait = true, l.stroll },
	"credits": func(l *log, seed uint64) {
		l.credits, l.errands, l.calendar = true, true, seed%4 == 1
	},
	"plans": func(l *log, seed uint64) {
		l.credits, l.plans, l.errands, l.b.Keyed = true, true, seed%2 == 0, true
	},
	// The aligned limits of a regional budget grant extended leases.
	"extended": func(l *log, _ uint64) {
		l.calendar, l.extends = true, true
		l.wait = func() int64 { return min(l.stroll(), l.stroll(), int64(2*time.Minute)) }
	},
	"first-hit": func(l *log, seed uint64) { l.firstHit, l.errands = true, seed%2 == 0 },
	partsMode: func(l *log, seed uint64) {
		l.b.Keyed, l.credits, l.errands, l.slots = false, seed%4 == 0, seed%3 == 0, seed%7 == 0
	},
}

// Modes returns all modes, sorted.
func Modes() []Mode { return slices.Sorted(maps.Keys(modes)) }

// Validate returns an error if the mode does not exist.
func (m Mode) Validate() error {
	if modes[m] == nil {
		return fmt.Errorf("randomlog: the mode is %q, want one of %v", m, Modes())
	}
	return nil
}

// Play applies the log of a valid mode and a seed, and writes its trace into dir. Broken is the
// first invariant that the state broke, and err is an error of the files. Play panics if the state
// machine does.
func Play(mode Mode, seed uint64, dir string) (broken, err error) {
	r := rand.New(rand.NewPCG(seed, 0x10c5))
	l := &log{now: 1, r: r, again: fsm.New(nil), index: 1,
		b: budget.Budget{Name: "b", Keyed: r.IntN(2) == 0}, changes: 1 + 24*r.IntN(2)}
	l.wait = l.pause
	modes[mode](l, seed)

	l.record, err = trace.Create(filepath.Join(dir, "n1.jsonl"),
		trace.Event{Run: "log", Recorder: "n1", Role: trace.RoleNode, DriftPPM: 5000},
		trace.Clock{Name: "virtual", Now: func() int64 { return l.now }})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.record.Close()) }()
	l.s = fsm.New(l.record.Record)

	if mode == partsMode {
		var fleet *trace.Writer
		fleet, err = trace.Create(filepath.Join(dir, "app.jsonl"),
			trace.Event{Run: "log", Recorder: "app", Role: trace.RoleFleet},
			trace.Clock{Name: "virtual", Now: func() int64 { return 1 }})
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, fleet.Close()) }()
		l.partsStep = (&partsLog{log: l, sink: fleet.Record}).step
	}
	err = l.play(seed)
	return l.broken, err
}
