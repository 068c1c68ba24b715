package fsm

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// checkedTrace returns a sink for a node's trace, and a function that closes the trace and returns
// an error unless the checker accepts it.
func checkedTrace(t *testing.T) (sink trace.Sink, check func() error) {
	t.Helper()
	file, ticks := filepath.Join(t.TempDir(), "n1.jsonl"), int64(0)
	w, err := trace.Create(file,
		trace.Event{Run: "run", Recorder: "n1", Role: trace.RoleNode, DriftPPM: 5000},
		trace.Clock{Name: "virtual", Now: func() int64 { ticks++; return ticks }})
	if err != nil {
		t.Fatal(err)
	}
	return w.Record, func() error {
		if err := w.Close(); err != nil {
			return err
		}
		report, err := twin.Check([]string{file}, twin.Options{})
		if err == nil && report.Violation != nil {
			return report.Violation
		}
		return err
	}
}

// tracedRecoveryRun returns a run whose trace the checker must accept at the end of the test.
func tracedRecoveryRun(t *testing.T) *recoveryRun {
	t.Helper()
	return tracedRecoveryRunAt(t, LatestVersion)
}

func tracedRecoveryRunAt(t *testing.T, v Version) *recoveryRun {
	t.Helper()
	sink, check := checkedTrace(t)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Error(err)
		}
	})
	return newRecoveryRunAt(t, v, recoveryDate, sink)
}

// recoveryRunAt returns a run at an earlier cluster version.
func recoveryRunAt(t *testing.T, v Version) *recoveryRun {
	r := &recoveryRun{TB: t, s: New(nil)}
	r.s.Apply(1, 1, Entry{Open: true})
	r.must(upgradeTo(v))
	return r
}

func putHourlyBucket(amount, burst budget.Credits) Command {
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b", Keyed: true,
		Limits: []budget.Limit{{Metric: "m", Kind: budget.KindBucket, Per: time.Hour,
			Amount: amount, Burst: burst}}}}}
}

func overrideBucket(key string, amount, burst budget.Credits) Command {
	return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: amount,
		Burst: burst}}
}

// TestRestoreKeepsBucketOverrides: a restore skipped an override for all keys that the old bucket
// had accepted with the span of an earlier definition, or before version 7. The restored cluster
// then had a higher limit than the operator had set.
func TestRestoreKeepsBucketOverrides(t *testing.T) {
	const huge = 1 << 40
	for _, tt := range []struct {
		name                 string
		version              Version
		earlier, put, change Command
	}{
		{"longer span", version9,
			putHourlyBucket(1000, 3000), putHourlyBucket(1000, 1000), overrideBucket("", 100, 1000)},
		{"shorter span", version9,
			putHourlyBucket(1000, 300), putHourlyBucket(1000, 1000), overrideBucket("", 1000, 100)},
		{"many windows", version9,
			putHourlyBucket(1000, 3000), putHourlyBucket(1000, 1000), overrideBucket("", 25, 25)},
		{"overflow", version6,
			putHourlyBucket(huge, huge), putHourlyBucket(huge, huge), overrideBucket("", 10, 10)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			old := recoveryRunAt(t, tt.version)
			old.must(tt.earlier, tt.put)
			old.wait(24 * time.Hour) // it forgets the earlier burst, and keeps the span
			old.must(tt.change)

			v7 := recoveryRunAt(t, version7)
			v7.must(beginStaged, tt.put)
			done := recoveryRunAt(t, version9)
			done.must(beginStaged, tt.put, finishStaged)
			if a, b := v7.do(tt.change).Code, done.do(tt.change).Code; a != CodeInvalid || b != a {
				t.Errorf("got %s at version 7 and %s after a restore, want %s", a, b, CodeInvalid)
			}

			r := tracedRecoveryRun(t)
			r.must(beginStaged, tt.put, tt.change, tt.put, tt.change, finishStaged) // it runs twice
			closed := r.left("k")
			r.must(resumeUsage)
			if got, want := r.left("k"), tt.change.SetLimit.Burst; closed != 0 || got != want {
				t.Errorf("%d are left, and %d after a Resume; want 0 and %d", closed, got, want)
			}
		})
	}
}

// TestRestoreRejectsAnOverrideThatNoSpanFits: the rejection leaves the bucket as it is.
func TestRestoreRejectsAnOverrideThatNoSpanFits(t *testing.T) {
	r := tracedRecoveryRun(t)
	r.must(beginStaged, putHourlyBucket(1000, 1000))
	before := r.s.last
	if res := r.do(overrideBucket("", 10, 1000)); res.Code != CodeInvalid || r.s.last != before {
		t.Errorf("got %s, and counters %+v after %+v", res.Code, r.s.last, before)
	}
}

// restoreSlowKeys restores a bucket that fills in an hour. Those of the keys "used" and "idle" take
// ten hours, and the first lacks 30 of 100 tokens. Both ask while the limit is closed.
func restoreSlowKeys(r *recoveryRun) {
	r.Helper()
	r.must(beginStaged, putHourlyBucket(100, 100),
		overrideBucket("used", 10, 100), overrideBucket("idle", 10, 100),
		Command{Load: &Load{Backup: backupID('a'), Budget: "b", Usage: []budget.CarriedUsage{
			{Key: "used", Charges: []budget.CarriedCharge{{N: 30, For: 4 * time.Hour}}}}}},
		finishStaged)
	r.wait(95 * time.Minute) // the lost leases have ended
	for _, key := range []string{"used", "idle"} {
		if res := r.take(key, 1, 0); res.Code != CodeDenied {
			r.Fatalf("key %q: got %s while the limit is closed", key, res.Code)
		}
	}
}

// TestResumeKeepsTheUsageOfSlowBuckets: after a Resume, a key whose bucket fills more slowly than
// the budget's started empty if it had usage, or had asked while the limit was closed.
func TestResumeKeepsTheUsageOfSlowBuckets(t *testing.T) {
	r := tracedRecoveryRun(t)
	restoreSlowKeys(r)
	r.must(resumeUsage)
	if used, idle := r.left("used"), r.left("idle"); used != 85 || idle != 100 {
		t.Errorf("%d and %d are left, want 85 and 100", used, idle)
	}
	if all, more := r.take("used", 85, 0), r.take("used", 1, 0); all.Code != CodeDone ||
		more.Code != CodeDenied {
		t.Errorf("got %s for what is left, and %s for more", all.Code, more.Code)
	}

	v7 := recoveryRunAt(t, version7)
	restoreSlowKeys(v7)
	v7.must(resumeUsage)
	if got := v7.left("used"); got > 10 {
		t.Errorf("version 7: %d are left, so its logs replay differently", got)
	}
}

// TestSlowBucketsOpenDrained: without a Resume, the lost cluster may have emptied every bucket. So
// a key gets no more than at version 7, also if the limit is edited before the key asks again.
func TestSlowBucketsOpenDrained(t *testing.T) {
	replaced := putKeyedB(budget.Limit{Kind: budget.KindBucket, Per: 61 * time.Minute})
	for name, edits := range map[string][]Command{
		"no edit": nil, "slower limit": {putHourlyBucket(100, 390)}, "replaced limit": {replaced},
	} {
		t.Run(name, func(t *testing.T) {
			r, v7 := tracedRecoveryRun(t), recoveryRunAt(t, version7)
			for _, run := range []*recoveryRun{r, v7} {
				restoreSlowKeys(run)
				run.wait(time.Hour)
				run.must(edits...)
			}
			for _, key := range []string{"used", "idle"} {
				got, want := r.left(key), v7.left(key)
				if got < 1 || got > want+1 || got > 20 { // a deficit drops the fraction of a token
					t.Errorf("key %q: %d are left, and %d at version 7", key, got, want)
				}
				if res := r.take(key, got+1, 0); res.Code != CodeDenied {
					t.Errorf("key %q: got %s for more than is left", key, res.Code)
				}
			}
		})
	}
}
