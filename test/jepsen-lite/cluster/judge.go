package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/linear"
	"github.com/leased-io/leased/test/jepsen-lite/report"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/trace"
)

// searchBound bounds the search for an order of what the clients were told, in real time. It takes
// a millisecond an operation.
func searchBound(h linear.History) time.Duration {
	return max(time.Minute, time.Duration(len(h))*5*time.Millisecond)
}

// Judgement is what the judges make of a run.
type Judgement struct {
	Trace  *twin.Report   // nil if the files could not be checked
	Linear linear.Verdict // of what the clients were told
	Story  report.Story
	// Err is one of the run, of its files, or of the ledgers.
	Err error
	// Next is of the cluster that took the place of this one, if it was lost; nil: there is none.
	Next *Judgement

	crossing crossing // from the one before, if this one took its place
}

// valid reports whether the trace is.
func (j *Judgement) valid() bool { return j.Trace != nil && j.Trace.Verdict == twin.Valid }

// OK reports whether nothing is wrong and nothing unknown.
func (j Judgement) OK() bool {
	return j.Err == nil && j.valid() && (j.Next == nil || j.Next.OK()) &&
		(j.Linear.Result == linear.Valid || j.Linear.Ops == 0) && j.Story.Overshoot == 0
}

// Judge plays the run that belongs to o in a bubble of its own, with files under dir, which is
// empty, and has all that was recorded judged: of each cluster by itself, and across both if there
// were two.
func Judge(t *testing.T, o Options, dir string) (out Outcome, j Judgement) {
	t.Helper()
	synctest.Test(t, func(*testing.T) { out, j.Err = Play(o, dir) })
	traced := map[string]ledger{}
	h := out.history
	if len(out.lives) > 1 {
		next, err := judgeSuccession(&out, &h, traced)
		j.Next, j.Err = next, errors.Join(j.Err, err)
	}
	j.judge(out.lives[0].dir, h, traced)
	if j.valid() && (j.Next == nil || j.Next.valid()) {
		j.Err = errors.Join(j.Err, audit(out.ledgers, traced))
	}
	return out, j
}

// judgeSuccession judges the second cluster of a run, and that its first one is over. It leaves h
// what was asked of the first.
func judgeSuccession(
	out *Outcome, h *linear.History, traced map[string]ledger,
) (*Judgement, error) {
	next := &Judgement{}
	lost, heir := out.lives[0], out.lives[1]
	if err := report.Divide(lost.dir, heir.dir, heir.name, out.parting.first); err != nil {
		return next, err
	}
	old, err := trace.Files(lost.dir)
	files, again := trace.Files(heir.dir)
	if err = errors.Join(err, again); err != nil {
		return next, err
	}
	at, err := restoredAt(files)
	first, second, told := partHistory(*h, out.parting, at)
	*h = first
	next.judge(heir.dir, second, traced)
	crossed, unread := checkAcross(old, files, out.parting.lost)
	next.crossing = crossed
	next.Err = errors.Join(next.Err, err, unread, told, crossed.late)
	return next, nil
}

// judge has the recordings of one cluster judged.
func (j *Judgement) judge(dir string, h linear.History, traced map[string]ledger) {
	files, err := trace.Files(dir)
	if err != nil {
		j.Err = errors.Join(j.Err, err)
		return
	}
	j.Story, j.Trace, err = report.Check(files, clockStart, twin.Options{
		Observe: func(at *twin.Located, header *trace.Event) {
			l := traced[header.Recorder]
			switch at.Event.Kind {
			case trace.KindAdmit:
				l.credits += at.Event.N
			case trace.KindPartsAdmit:
				if !at.Event.OK { // otherwise it repaid debt
					l.credits += at.Event.N
				}
			case trace.KindRefund, trace.KindPartsRefund:
				l.credits -= at.Event.N
			case trace.KindFailOpen, trace.KindShadow:
				l.open += at.Event.N
			default:
				return
			}
			traced[header.Recorder] = l
		},
	})
	if j.valid() {
		err = hosts.VerifySuffix(files, j.Trace.LastIndex, twin.Options{})
	}
	j.Linear = linear.Check(h, searchBound(h))
	j.Err = errors.Join(j.Err, err, j.Linear.Keep(dir)) // beside the trace
}

// verdicts are the judges' for a report.
func (j Judgement) verdicts() []report.Verdict {
	run := report.Verdict{Judge: "run", Result: report.Valid}
	if j.Err != nil {
		run.Result, run.Detail = report.Invalid, j.Err.Error()
	}
	checked := report.Verdict{Judge: "trace", Result: report.Unknown}
	if j.Trace != nil {
		checked.Result = string(j.Trace.Verdict)
		checked.Detail = fmt.Sprintf("%d events", j.Trace.Events)
		if j.Trace.Violation != nil {
			checked.Detail = j.Trace.Violation.Error()
		} else if len(j.Trace.Reasons) > 0 {
			checked.Detail = fmt.Sprint(j.Trace.Reasons)
		}
	}
	verdicts := []report.Verdict{run, checked}
	if j.Linear.Ops > 0 {
		verdicts = append(verdicts, report.Verdict{Judge: "linearizable",
			Result: string(j.Linear.Result), Detail: fmt.Sprintf("%s; %d on other limits than fixed "+
				"windows, or beside direct decisions, are not judged", j.Linear, j.Linear.Beyond)})
	}
	if j.crossing.limits > 0 {
		crossed := report.Verdict{Judge: "takeover", Result: report.Valid, Detail: j.crossing.String()}
		if j.crossing.late != nil {
			crossed.Result, crossed.Detail = report.Invalid, j.crossing.late.Error()
		}
		verdicts = append(verdicts, crossed)
	}
	return verdicts
}

// ledger is what a process was told it may do.
type ledger struct {
	allowed int   // decisions
	credits int64 // of them
	open    int64 // credits admitted without leases, by policy
	died    bool  // its trace ends before its life
	// reserves: what it did not use of a reservation may count as used, if that was settled late.
	reserves bool
}

// audit compares what the processes were told with what the trace says that they were. Of one
// that died the trace may lack the end.
func audit(told, traced map[string]ledger) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(told)) {
		want, got := told[name], traced[name]
		same := got.credits == want.credits && got.open == want.open
		within := (got.credits <= want.credits || want.reserves) && got.open <= want.open
		more := want.reserves && got.credits >= want.credits && got.open == want.open
		if !same && !more && (!want.died || !within) {
			errs = append(errs, fmt.Errorf("cluster: %s was told %d credits, and %d without leases; "+
				"its trace has %d and %d", name, want.credits, want.open, got.credits, got.open))
		}
	}
	return errors.Join(errs...)
}
