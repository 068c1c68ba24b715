package model

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

// This file checks that the trace checker counts what the model has admitted in any period of a
// running cluster, whichever of the rotated files are left. See docs/guides/check-a-trace.md.

const (
	// steadySeconds is the length of the trace. The checker reads a minute around a period.
	steadySeconds = 300
	// The period in the middle of the trace, in seconds.
	middleFrom, middleTo = 120, 180
	// overshoot is more than any lease of the trace has.
	overshoot = 5000
)

func (rt rotatedTrace) middle() twin.Options {
	return twin.Options{From: rt.after(middleFrom), To: rt.after(middleTo)}
}

func TestPeriods(t *testing.T) {
	tier.Long(t)
	shared := recordRotated(t, steadyBudgets+steadyRequests(steadySeconds))
	if len(shared.node) < 8 || len(shared.client) < 4 {
		t.Fatalf("got %d node files and %d client files, want several of each",
			len(shared.node), len(shared.client))
	}
	for name, test := range map[string]func(*testing.T, rotatedTrace){
		"whole":                     wholeTrace,
		"old files deleted":         oldFilesDeleted,
		"client begins later":       clientBeginsLater,
		"selected period":           selectedPeriod,
		"period without files":      periodWithoutFiles,
		"period within an outage":   periodWithinAnOutage,
		"missing file":              missingFile,
		"two clusters":              twoClusters,
		"truncated file":            truncatedFile,
		"running cluster":           runningCluster,
		"events outside the period": eventsOutsideThePeriod,
		"gap after the period":      gapAfterThePeriod,
		"gap before the period":     gapBeforeThePeriod,
		"lost from the start":       lostFromTheStart,
		"lease never granted":       leaseNeverGranted,
		"opening balance":           openingBalance,
		"expired prior lease":       expiredPriorLease,
		"forgotten lease":           forgottenLease,
		"missing requests":          missingRequests,
	} {
		t.Run(name+"/one host", func(t *testing.T) { test(t, shared.clone()) })
		t.Run(name+"/separate hosts", func(t *testing.T) { test(t, shared.onSeparateHosts()) })
	}
	t.Run("damaged preamble", func(t *testing.T) { damagedPreamble(t, shared.clone()) })
}

func wholeTrace(t *testing.T, rt rotatedTrace) {
	r := rt.want(t, twin.Valid, twin.Options{})
	if r.Requests != int64(len(rt.admitted)) || r.Checkpoint != 0 || len(r.Unchecked) > 0 ||
		r.Files != len(rt.node)+len(rt.client) {
		t.Errorf("got %d requests in %d files from entry %d, without %q", r.Requests, r.Files,
			r.Checkpoint, r.Unchecked)
	}
}

func oldFilesDeleted(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[4:]
	r := rt.want(t, twin.Valid, rt.advisedPeriod(t))
	if first := rt.node[0].find(trace.KindPreamble); r.Checkpoint != first.Index {
		t.Errorf("the check began at entry %d, want %d", r.Checkpoint, first.Index)
	}
	rt.wantCounted(t, r)
	if len(r.Unchecked) > 0 {
		t.Errorf("got %q unchecked, want nothing", r.Unchecked)
	}
}

func clientBeginsLater(t *testing.T, rt rotatedTrace) {
	rt.client = rt.client[2:]
	r := rt.want(t, twin.Valid, rt.advisedPeriod(t))
	if r.Requests < int64(len(rt.admitted))/2 {
		t.Errorf("got %d requests, want most of %d", r.Requests, len(rt.admitted))
	}
}

func selectedPeriod(t *testing.T, rt rotatedTrace) {
	const margin = 150 * time.Second // a minute on either side, and back to a preamble
	opts := rt.middle()
	rt.client[0].find(trace.KindAdmit).N = overshoot // before the period
	r := rt.want(t, twin.Valid, opts)
	if r.From.After(opts.From) || r.To.Before(opts.To) || len(r.Unchecked) > 0 ||
		r.To.Sub(r.From) > opts.To.Sub(opts.From)+margin {
		t.Errorf("got %v to %v without %q, want a little more than %v to %v",
			r.From, r.To, r.Unchecked, opts.From, opts.To)
	}
	rt.wantCounted(t, r)
	rt.want(t, twin.Invalid, twin.Options{To: opts.To})
}

func periodWithoutFiles(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[6:]
	first, late := rt.after(0), rt.after(3600)
	rt.want(t, twin.Unknown, twin.Options{From: late})
	rt.want(t, twin.Unknown, twin.Options{From: late, To: late.Add(time.Hour)})
	rt.want(t, twin.Unknown, twin.Options{From: first, To: rt.after(1)})
	rt.want(t, twin.Unknown, twin.Options{From: first, To: late})
	opts := rt.advisedPeriod(t)
	opts.To = first.AddDate(7000, 0, 0)
	if r := rt.want(t, twin.Valid, opts); len(r.Unchecked) == 0 {
		t.Error("the report does not list the time after the files as unchecked")
	}
}

// periodWithinAnOutage pauses the log for an hour, and selects a period within that hour.
func periodWithinAnOutage(t *testing.T, rt rotatedTrace) {
	rt.node, rt.client = rt.node[:2], nil
	rt.node[1][0].Wall += int64(time.Hour)
	r := rt.want(t, twin.Unknown, twin.Options{From: rt.after(1800), To: rt.after(1860)})
	if r.To.Before(r.From) {
		t.Errorf("the report is from %v to %v", r.From, r.To)
	}
}

// missingFile checks that a hole in the log prevents a valid verdict, and hides no violation.
func missingFile(t *testing.T, rt rotatedTrace) {
	rt.node = slices.Delete(rt.node, 3, 4)
	rt.want(t, twin.Unknown, twin.Options{})
	after := twin.Options{From: rt.node[3].began().Add(time.Minute)}
	rt.wantCounted(t, rt.want(t, twin.Valid, after))
	late, i := rt.lateAdmission()
	(*late)[i].N = overshoot
	rt.want(t, twin.Invalid, twin.Options{})
}

// twoClusters checks that a trace directory that a restored cluster has reused is no violation.
func twoClusters(t *testing.T, rt rotatedTrace) {
	for _, f := range rt.node[:3] {
		f[0].Stream = "lost"
		f.find(trace.KindCluster).Hash = "lost"
	}
	_, err := rt.check(t, twin.Options{})
	if err == nil || !strings.Contains(err.Error(), "different clusters") {
		t.Errorf("got %v, want an error about different clusters", err)
	}
	rt.node[2].find(trace.KindEntry).Index += 100
	after := twin.Options{From: rt.node[3].began().Add(time.Minute)}
	rt.wantCounted(t, rt.want(t, twin.Valid, after))
}

// truncatedFile cuts the first file within its preamble. The check begins at the next one.
func truncatedFile(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[4:]
	rt.node[0] = rt.node[0][:4]
	r := rt.want(t, twin.Unknown, twin.Options{})
	next := rt.node[1].find(trace.KindPreamble)
	if r.Checkpoint != next.Index || r.Requests == 0 {
		t.Errorf("got %d requests from entry %d, want some from %d",
			r.Requests, r.Checkpoint, next.Index)
	}
}

// runningCluster checks files that were copied while the node was still writing.
func runningCluster(t *testing.T, rt rotatedTrace) {
	rt.node = rt.node[:6]
	rt.node[5] = rt.node[5][:len(rt.node[5])-20]
	rt.wantCounted(t, rt.want(t, twin.Valid, rt.advisedPeriod(t)))
}

// TestPeriodsAcrossRestarts restarts the nodes, which then record old entries at the present time.
// That must not shift a period, and a restart after the period must not end the log.
func TestPeriodsAcrossRestarts(t *testing.T) {
	tier.Long(t)
	const restartAfter, afterRestart = 130, 40 // seconds
	shared := recordRotated(t, "cluster nodes=3\n"+steadyBudgets+steadyRequests(restartAfter)+
		"restart stop=graceful\n"+steadyRequests(afterRestart))
	resumed := shared.admitted[restartAfter*requestsPerSecond]
	for _, rt := range []rotatedTrace{shared, shared.onSeparateHosts()} {
		for _, opts := range []twin.Options{
			{To: rt.after(20)}, {From: rt.after(30), To: rt.after(60)}, {From: resumed},
		} {
			r := rt.want(t, twin.Valid, opts)
			rt.wantCounted(t, r)
			if r.To.Before(opts.To) || !opts.From.IsZero() && r.From.After(opts.From) {
				t.Errorf("got %v to %v, want %v to %v", r.From, r.To, opts.From, opts.To)
			}
		}
		// Only the files since the restart are left. They begin with a snapshot that is less than
		// 30 s old, and have the entries after it.
		rt.node = slices.DeleteFunc(slices.Clone(rt.node), func(f traceFile) bool {
			return f.began().Before(rt.after(restartAfter))
		})
		const least = afterRestart * requestsPerSecond
		const most = least + 30*requestsPerSecond
		if n := rt.want(t, twin.Valid, rt.advisedPeriod(t)).Requests; n < least || n > most {
			t.Errorf("got %d requests since the restart, want %d to %d", n, least, most)
		}
	}
}
