package periods

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

func TestPeriods(t *testing.T) {
	shared := record(t)
	for name, test := range map[string]func(*testing.T, recording){
		"whole":                            whole,
		"old files deleted":                oldFilesDeleted,
		"client begins later":              clientBeginsLater,
		"selected period":                  selectedPeriod,
		"period without files":             periodWithoutFiles,
		"period within an outage":          periodWithinAnOutage,
		"hole":                             hole,
		"incomplete checkpoint":            incompleteCheckpoint,
		"running cluster":                  runningCluster,
		"usage before the checkpoint":      usageBeforeTheCheckpoint,
		"prior lease overspent":            priorOverspent,
		"two clusters":                     twoClusters,
		"expired prior lease":              expiredPriorLease,
		"request missing from a late file": missingRequest,
		"late files without any send":      noSends,
		"events outside the period":        eventsOutsideThePeriod,
		"gap after the period":             gapAfterThePeriod,
		"lost from the start":              lostFromTheStart,
		"lease never granted":              leaseNeverGranted,
		"gap before the period":            gapBeforeThePeriod,
		"listed lease overspent":           listedLeaseOverspent,
		"forgotten lease":                  forgottenLease,
	} {
		t.Run(name+"/one host", func(t *testing.T) { test(t, shared.clone()) })
		t.Run(name+"/separate hosts", func(t *testing.T) { test(t, shared.onSeparateHosts()) })
	}
	t.Run("damaged checkpoint", func(t *testing.T) { damagedCheckpoint(t, shared.clone()) })
}

func mentions(list []string, text string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return strings.Contains(s, text) })
}

// wantCovered fails unless the report counts the requests of its own period, give or take 5 s.
func wantCovered(t *testing.T, r *twin.Report) {
	t.Helper()
	want := r.To.Sub(r.From).Seconds() * perSecond
	if math.Abs(float64(r.Requests)-want) > 5*perSecond {
		t.Errorf("got %d requests from %v to %v, want %.0f", r.Requests, r.From, r.To, want)
	}
}

func whole(t *testing.T, rec recording) {
	r := rec.want(t, twin.Valid, twin.Options{})
	if r.Requests != 600*perSecond || r.Checkpoint != 0 || len(r.Unchecked) > 0 ||
		r.Files != len(rec.node)+len(rec.client) {
		t.Errorf("got %d requests in %d files from entry %d, without %q", r.Requests, r.Files,
			r.Checkpoint, r.Unchecked)
	}
}

func oldFilesDeleted(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	r := rec.want(t, twin.Valid, twin.Options{})
	if first := rec.node[0].find(ofKind(trace.KindCheckpoint)); r.Checkpoint != first.Index {
		t.Errorf("the check began at entry %d, want %d", r.Checkpoint, first.Index)
	}
	if wantCovered(t, r); len(r.Unchecked) > 0 {
		t.Errorf("got %q unchecked, want nothing", r.Unchecked)
	}
}

func clientBeginsLater(t *testing.T, rec recording) {
	rec.client = rec.client[2:]
	r := rec.want(t, twin.Valid, twin.Options{})
	missing := 600*perSecond - r.Requests
	if r.Untraced < missing-5 || !mentions(r.Unchecked, "without a trace") {
		t.Errorf("%d requests are missing; got %d untraced credits and %q",
			missing, r.Untraced, r.Unchecked)
	}
}

func selectedPeriod(t *testing.T, rec recording) {
	from, to := rec.began.Add(5*time.Minute), rec.began.Add(7*time.Minute)
	rec.client[0].find(ofKind(trace.KindAdmit)).N = 5000 // before the period
	r := rec.want(t, twin.Valid, twin.Options{From: from, To: to})
	if r.From.After(from) || r.To.Before(to) || r.To.Sub(r.From) > 4*time.Minute ||
		len(r.Unchecked) > 0 {
		t.Errorf("got %v to %v without %q, want a little more than %v to %v", r.From, r.To, r.Unchecked,
			from, to)
	}
	wantCovered(t, r)
	rec.want(t, twin.Invalid, twin.Options{To: to})
}

func periodWithoutFiles(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	late := rec.began.Add(time.Hour)
	for _, opts := range []twin.Options{{From: late}, {From: late, To: late.Add(time.Hour)}} {
		if r := rec.want(t, twin.Unknown, opts); !mentions(r.Reasons, "files end") {
			t.Errorf("got the reasons %q, want the end of the files", r.Reasons)
		}
	}
	rec.want(t, twin.Valid, twin.Options{To: rec.began.AddDate(7000, 0, 0)})
	rec.want(t, twin.Unknown, twin.Options{From: rec.began, To: rec.began.Add(time.Second)})
	r := rec.want(t, twin.Valid, twin.Options{From: rec.began, To: rec.began.Add(time.Hour)})
	if !mentions(r.Unchecked, "until the nodes' files begin") ||
		!mentions(r.Unchecked, "from the end") {
		t.Errorf("got %q unchecked, want both ends of the period", r.Unchecked)
	}
}

func hole(t *testing.T, rec recording) {
	after := time.Unix(0, rec.node[4][0].Wall)
	rec.node = slices.Delete(rec.node, 3, 4)
	r := rec.want(t, twin.Unknown, twin.Options{})
	if len(r.Reasons) != 1 || !mentions(r.Reasons, "select a period") {
		t.Errorf("got the reasons %q, want the hole", r.Reasons)
	}
	wantCovered(t, rec.want(t, twin.Valid, twin.Options{From: after}))
	rec.client[len(rec.client)-1].find(ofKind(trace.KindAdmit)).N = 5000
	rec.want(t, twin.Invalid, twin.Options{})
}

// twoClusters: a trace directory that a restored cluster has reused is no violation.
func twoClusters(t *testing.T, rec recording) {
	for _, f := range rec.node[:3] {
		f[0].Stream = "lost"
		f.find(ofKind(trace.KindCluster)).Hash = "lost"
	}
	_, err := rec.tryCheck(t, twin.Options{})
	if err == nil || !strings.Contains(err.Error(), "different clusters") {
		t.Errorf("got %v, want an error about different clusters", err)
	}
	rec.node[2].find(ofKind(trace.KindEntry)).Index += 100
	wantCovered(t, rec.want(t, twin.Valid, twin.Options{From: time.Unix(0, rec.node[3][0].Wall)}))
}

func incompleteCheckpoint(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	rec.node[0] = rec.node[0][:4]
	r := rec.want(t, twin.Unknown, twin.Options{}) // the truncated file is a gap
	next := rec.node[1].find(ofKind(trace.KindCheckpoint))
	if r.Checkpoint != next.Index || r.Requests == 0 {
		t.Errorf("got %d requests from entry %d, want some from %d",
			r.Requests, r.Checkpoint, next.Index)
	}
}

func runningCluster(t *testing.T, rec recording) {
	rec.node = rec.node[:6]
	rec.node[5] = rec.node[5][:len(rec.node[5])-20]
	r := rec.want(t, twin.Valid, twin.Options{})
	if wantCovered(t, r); !mentions(r.Unchecked, "after the nodes' files end") {
		t.Errorf("got %q unchecked, want the client's later admissions", r.Unchecked)
	}
}

func usageBeforeTheCheckpoint(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	used := rec.node[0].find(func(e *trace.Event) bool {
		return e.Kind == trace.KindAccount && e.Key == "user7"
	})
	later := int64(600/50) - used.Amount
	used.Amount = 1000 - later
	rec.want(t, twin.Valid, twin.Options{})
	used.Amount++
	rec.want(t, twin.Invalid, twin.Options{})
}

// insertLate adds events to the client's last file, at the instant of its first admission.
func insertLate(rec recording, events ...trace.Event) {
	last := &rec.client[len(rec.client)-1]
	i := slices.IndexFunc(*last, func(e trace.Event) bool { return e.Kind == trace.KindAdmit })
	for j := range events {
		e, at := &events[j], (*last)[i]
		e.At, e.First, e.Last, e.Session = at.At, at.At, at.At, at.Session
	}
	*last = slices.Insert(*last, i, events...)
}

func priorOverspent(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	listed := rec.node[0].find(func(e *trace.Event) bool {
		return e.Kind == trace.KindLease && !e.Direct
	})
	admitsListed := func(e *trace.Event) bool {
		return e.Kind == trace.KindAdmit && e.Lease == listed.Lease
	}
	for _, f := range rec.client {
		if e := f.find(admitsListed); e != nil {
			e.N += 10_000 // more than any lease has
		}
	}
	if v := rec.want(t, twin.Invalid, twin.Options{}).Violation; v.Invariant != twin.Books {
		t.Errorf("got %v, want Books", v)
	}
}

// expiredPriorLease: a client cannot excuse admissions by naming a lease from before the period.
func expiredPriorLease(t *testing.T, rec recording) {
	rec.node = rec.node[4:]
	admit := trace.Event{Kind: trace.KindAdmit, Lease: 1, N: 5000, Count: 5000}
	unaccepted := rec.clone()
	insertLate(unaccepted, admit)
	unaccepted.want(t, twin.Invalid, twin.Options{})
	accept := trace.Event{Kind: trace.KindAccept, Lease: 1, Amount: 5000, TTL: 2e9, Life: 1e9}
	insertLate(rec, accept, admit)
	rec.want(t, twin.Unknown, twin.Options{})
}

// missingRequest: only what precedes a client's first file may be missing from it.
func missingRequest(t *testing.T, rec recording) {
	rec.client = rec.client[2:]
	last := rec.client[len(rec.client)-1]
	serial := last.find(ofKind(trace.KindBatchAdmit)).Serial + 1
	rec.client[len(rec.client)-1] = slices.DeleteFunc(last, func(e trace.Event) bool {
		return e.Kind == trace.KindBatchSend && e.Serial == serial
	})
	rec.want(t, twin.Invalid, twin.Options{})
}

// noSends: a request that was sent before a client's first file expires within its lifetime, so
// later admissions need a recorded send.
func noSends(t *testing.T, rec recording) {
	rec.client = rec.client[2:]
	for i, f := range rec.client {
		rec.client[i] = slices.DeleteFunc(f, func(e trace.Event) bool {
			return e.Kind == trace.KindBatchSend
		})
	}
	if v := rec.want(t, twin.Invalid, twin.Options{}).Violation; v.Invariant != twin.LeaseCover {
		t.Errorf("got %v, want LeaseCover", v)
	}
}

// damagedCheckpoint: whatever a number in a checkpoint is, the checker answers and does not panic.
func damagedCheckpoint(t *testing.T, rec recording) {
	rec.node, rec.client = rec.node[4:5], rec.client[1:2]
	f := rec.node[0]
	firstEntry := slices.IndexFunc(f, func(e trace.Event) bool { return e.Kind == trace.KindEntry })
	rec.node[0] = f[:firstEntry+30]
	rec.client[0] = rec.client[0][:30]
	seen := map[string]bool{}
	for i := 1; f[i].Kind != trace.KindCheckpointEnd; i++ {
		for field, value := range reflect.ValueOf(&f[i]).Elem().Fields() {
			name := string(f[i].Kind) + field.Name
			if value.IsZero() || seen[name] || !value.CanInt() && !value.CanUint() {
				continue
			}
			seen[name] = true
			for _, damaged := range []int64{0, -1, math.MaxInt64} {
				was := f[i]
				value.Set(reflect.ValueOf(damaged).Convert(field.Type))
				_, err := rec.tryCheck(t, twin.Options{})
				if err != nil && !errors.As(err, new(*trace.FormatError)) {
					t.Errorf("%s of a %s is %d: got %v, want a verdict or a format error",
						field.Name, was.Kind, damaged, err)
				}
				f[i] = was
			}
		}
	}
}
