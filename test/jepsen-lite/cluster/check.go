package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// Result is the verdict on one cluster of a run.
type Result struct {
	Trace *twin.Report // nil if the files could not be checked
	// Err is a failure of the run, of reading its files, or of one of the other checks.
	Err error
	// Next is the result of the restored cluster, if this one was lost.
	Next *Result

	crossing crossing // set for a restored cluster
}

// OK reports whether the run succeeded and all of its traces are valid.
func (r Result) OK() bool { return r.Err == nil && r.valid() && (r.Next == nil || r.Next.OK()) }

func (r Result) valid() bool { return r.Trace != nil && r.Trace.Verdict == twin.Valid }

// String returns the verdict and the reasons for it.
func (r Result) String() string {
	text := "not checked"
	if r.Trace != nil {
		text = describeReport(r.Trace)
	}
	if r.Err != nil {
		text += "; failed: " + r.Err.Error()
	}
	if r.Next != nil {
		text += fmt.Sprintf("; restored cluster: %s; %s", r.Next, r.Next.crossing)
	}
	return text
}

func describeReport(r *twin.Report) string {
	text := fmt.Sprintf("trace %s (%d events, %d epochs)", r.Verdict, r.Events, r.Epochs)
	if r.Violation != nil {
		return text + ": " + r.Violation.Error()
	}
	if len(r.Reasons) > 0 {
		return fmt.Sprintf("%s: %q", text, r.Reasons)
	}
	return text
}

// Run plays o in a synctest bubble, with trace files in the empty directory dir. It checks the
// trace of each cluster, and compares the traces with what the clients counted.
func Run(t *testing.T, o Options, dir string) (out Outcome, r Result) {
	t.Helper()
	synctest.Test(t, func(*testing.T) { out, r.Err = Play(o, dir) })
	traced := map[string]ledger{}
	if len(out.lives) > 1 {
		r.Next = &Result{}
		r.Next.Err = r.Next.checkRestored(out, traced)
	}
	r.Err = errors.Join(r.Err, r.checkTrace(out.lives[0].dir, traced))
	if r.valid() && (r.Next == nil || r.Next.valid()) {
		r.Err = errors.Join(r.Err, audit(out.ledgers, traced))
	}
	return out, r
}

// checkRestored moves the restored cluster's events out of the lost one's files, checks them, and
// checks that no old lease was used after the first new grant.
func (r *Result) checkRestored(out Outcome, traced map[string]ledger) error {
	lost, restored := out.lives[0], out.lives[1]
	err := tracefile.Split(lost.dir, restored.dir, restored.name, out.parting.first)
	if err != nil {
		return err
	}
	before, err := trace.Files(lost.dir)
	if err != nil {
		return err
	}
	after, err := trace.Files(restored.dir)
	if err != nil {
		return err
	}
	r.crossing, err = checkAcross(before, after, out.parting)
	return errors.Join(err, r.crossing.late, r.checkTrace(restored.dir, traced))
}

// checkTrace runs the trace checker on one cluster's files, whole and as a random suffix. It adds
// the clients' admissions to traced.
func (r *Result) checkTrace(dir string, traced map[string]ledger) error {
	files, err := trace.Files(dir)
	if err != nil {
		return err
	}
	r.Trace, err = twin.Check(files, twin.Options{})
	if !r.valid() {
		return err
	}
	return errors.Join(sumAdmissions(files, traced),
		hosts.VerifySuffix(files, r.Trace.LastIndex, twin.Options{}))
}

// sumAdmissions adds the credits that each client has recorded to its ledger in traced.
func sumAdmissions(files []string, traced map[string]ledger) error {
	err := walkAdmissions(files, func(header, e *trace.Event) {
		l := traced[header.Recorder]
		l.credits += e.N
		traced[header.Recorder] = l
	})
	return errors.Join(err, tracefile.Walk(files, trace.RoleFleet, func(header, e *trace.Event) {
		l := traced[header.Recorder]
		switch e.Kind {
		case trace.KindPartsAdmit:
			if !e.OK { // otherwise it repaid debt
				l.credits += e.N
			}
		case trace.KindRefund, trace.KindPartsRefund:
			l.credits -= e.N
		case trace.KindFailOpen, trace.KindShadow:
			l.open += e.N
		}
		traced[header.Recorder] = l
	}))
}

// walkAdmissions calls visit for each admit event, and with an equivalent event for each charge of
// an admitted direct decision.
func walkAdmissions(files []string, visit func(header, e *trace.Event)) error {
	type charge struct {
		part           int64
		limit          uint64
		key            string
		window, amount int64
	}
	charges := map[decision][]charge{}
	var held []charge // the grants of an item's holds, which precede its charges
	var current decision
	err := tracefile.Walk(files, trace.RoleNode, func(_, e *trace.Event) {
		switch {
		case e.Kind == trace.KindBatch:
			current, held = decision{e.Session, e.Serial, 0}, nil
		case e.Kind == trace.KindGrant && e.Durable && e.From == 0:
			held = append(held, charge{-1, e.Limit, e.Key, e.Window, e.Amount})
		case e.Kind == trace.KindCharge:
			current.item = e.Item
			for _, c := range append(held, charge{e.Part, e.Limit, e.Key, e.Window, e.Amount}) {
				if c.amount > 0 && !slices.Contains(charges[current], c) { // every replica records it
					charges[current] = append(charges[current], c)
				}
			}
			held = nil
		}
	})
	if err != nil {
		return err
	}
	return tracefile.Walk(files, trace.RoleFleet, func(header, e *trace.Event) {
		switch {
		case e.Kind == trace.KindAdmit:
			visit(header, e)
		case e.Kind == trace.KindBatchAdmit && e.Part == 0:
			for _, c := range charges[decision{e.Session, e.Serial, e.Item}] {
				visit(header, &trace.Event{Kind: trace.KindAdmit, At: e.At, Session: e.Session,
					Window: c.window, N: c.amount, Count: 1, First: e.At, Last: e.At})
			}
		}
	})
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
			errs = append(errs, fmt.Errorf(
				"cluster: %s was told %d credits, and %d without leases; its trace has %d and %d",
				name, want.credits, want.open, got.credits, got.open))
		}
	}
	return errors.Join(errs...)
}
