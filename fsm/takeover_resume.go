package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/trace"
)

// Resume opens the long limits of a restored cluster, with the usage that the backup had. Limits
// that are created later do not wait either. This gives up the bound across the restore: what the
// old cluster granted after the backup may be granted again. Repeating it changes nothing.
type Resume struct{}

// resumes reports whether a limit does not wait for the old cluster's leases, after a Resume.
func (o *origin) resumes(l budget.Limit) bool { return o != nil && o.Resumed && l.Long() }

// resume decides a Resume.
func (s *State) resume() Result {
	switch {
	case s.origin == nil:
		return Result{Code: CodeInvalid, Detail: "this cluster was not restored from a backup"}
	case s.origin.Restoring:
		return Result{Code: CodeInvalid, Detail: "the restore is not finished: run it again first"}
	case s.origin.Resumed:
		return Result{Code: CodeDone}
	}
	o := *s.origin // a snapshot may be reading the old one
	o.Resumed, o.Removed = true, slices.Clone(o.Removed)
	for i := range o.Removed { // a short limit no longer waits for a long one that it replaced
		o.Removed[i].Out = min(o.Removed[i].Out, budget.LongPeriod)
	}
	s.origin = &o
	s.shortenClosures(s.t.Add(budget.LongPeriod))
	s.emitResume(0, 0)
	for _, name := range s.BudgetNames() {
		p, changed := s.budgets[name], false
		for _, l := range p.states {
			changed = s.shortenWait(l) || changed
		}
		if changed {
			s.revise(p) // limiters drop the denials that they have cached
		}
	}
	return Result{Code: CodeDone, Changed: true}
}

// shortenWait has a closed limit wait no longer than a new one would, and reports whether it did.
func (s *State) shortenWait(l *limit) bool {
	until := s.startsEmptyUntil(l.budget, l.Limit)
	if !l.Long() { // it may be waiting for the leases of another short limit, which it replaced
		until = max(until, s.t.Add(budget.LongPeriod+l.Memory()))
	}
	if until >= l.emptyUntil {
		return false
	}
	l.emptyUntil = until
	s.emitResume(l.serial, until)
	return true
}

func (s *State) emitResume(serial uint64, until budget.Instant) {
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindResume, Limit: serial, Until: int64(until)})
	}
}

// Recovery is the progress of a restore. It is the zero value in a cluster that was not restored.
type Recovery struct {
	Backup string // the backup's ID
	// Restoring is set until a staged restore is finished, and Resumed after a Resume.
	Restoring, Resumed bool
	Closed             []ClosedLimit // by budget
}

// ClosedLimit is a limit that grants nothing yet, and that a Resume would open, or open earlier.
type ClosedLimit struct {
	Budget  string
	Keyed   bool
	Limit   budget.Limit // in force for keys without settings
	OpensIn time.Duration
	// Used is what the backup's usage takes of a limit without keys, and Credit what its unspent
	// credit adds.
	Used, Credit budget.Credits
}

// Recovery returns the progress of the restore at now. It takes time in proportion to the number of
// limits.
func (s *State) Recovery(now budget.Instant) Recovery {
	o := s.origin
	if o == nil {
		return Recovery{}
	}
	r := Recovery{Backup: o.Backup, Restoring: o.Restoring, Resumed: o.Resumed}
	if o.Resumed {
		return r
	}
	now = max(now, s.t)
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		for _, l := range p.states {
			if l.emptyUntil == 0 {
				continue
			}
			l = s.limitAt(l, now)
			if !l.empty() || !l.Long() && l.emptyUntil <= now.Add(budget.LongPeriod+l.Memory()) {
				continue
			}
			a := l.present("", now)
			closed := ClosedLimit{Budget: name, Keyed: p.Keyed, Limit: l.Limit,
				OpensIn: l.opensAt(&a, "", 1, now).Sub(now)}
			if !p.Keyed {
				closed.Used, closed.Credit = l.status("", now).Used, l.unspentCredit("", now).N
			}
			r.Closed = append(r.Closed, closed)
		}
	}
	return r
}
