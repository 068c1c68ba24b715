package sim

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/leased-io/leased/trace"
)

// tape is the trace files of a schedule, one a recorder, in virtual time.
type tape struct {
	dir   string
	drift int64
	local bool
	now   int64 // the clock that is shared by all who have none of their own
	files map[string]*reel
	err   error // the first one
}

// reel is the file of one recorder, and the clock that it tells the time by.
type reel struct {
	*trace.Writer
	now *int64
}

func (t *tape) record(recorder string, e trace.Event) {
	r := t.files[recorder]
	if r == nil {
		if r = t.create(recorder, e.At); r == nil {
			return
		}
		t.files[recorder] = r
	}
	*r.now = max(*r.now, e.At)
	r.Record(e)
}

// firstWall is the wall clock reading at which virtual time begins, in 2001.
const firstWall = 1e18

// create begins a recorder's file at the instant of its first event. Nil: it cannot be created.
func (t *tape) create(recorder string, at int64) *reel {
	role, name, now := trace.RoleFleet, "virtual", &t.now
	if strings.HasPrefix(recorder, "n") {
		role = trace.RoleNode
	} else if t.local {
		name, now = recorder, new(int64)
	}
	*now = max(*now, at)
	header := trace.Event{Run: "sim", Recorder: recorder, Role: role, DriftPPM: t.drift,
		Wall: firstWall + t.now}
	clock := trace.Clock{Name: name, Now: func() int64 { return *now }}
	w, err := trace.Create(filepath.Join(t.dir, recorder+".jsonl"), header, clock)
	if err != nil {
		t.err = errors.Join(t.err, err)
		return nil
	}
	return &reel{w, now}
}

func (t *tape) close() error {
	for _, r := range t.files {
		t.err = errors.Join(t.err, r.Close())
	}
	return t.err
}
