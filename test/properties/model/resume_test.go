package model

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file has what a restore does to key settings and usage. See docs/operations/backup.md.

// TestRestores plays scripts whose restore loses the calls and edits that followed the backup.
func TestRestores(t *testing.T) { playSeeds(t, 3, generateRestores) }

// generateRestores returns the script of a seed, with a backup and a later restore. Half of the
// scripts have periods that a restore does not wait out.
func generateRestores(seed uint64) script {
	s, random := generate(seed), rand.New(rand.NewPCG(seed, 12))
	if seed%2 == 0 {
		for _, step := range s {
			if step.op.params == ofBudget && step.get("kind") != "slots" {
				step.args["per"] = "1h"
			}
		}
	}
	at := len(parameters["budget"]) + random.IntN(scriptLength/2)
	restore := must(parse("restore limits=" + pick(random, parameters["limits"])))
	return slices.Concat(s[:at], must(parse("backup")), s[at:at+scriptLength/4], restore,
		s[at+scriptLength/4:])
}

// mayResume reports whether a restored limit may continue from the backup's usage, because waiting
// out the lost cluster's leases could take more than restoreTime. Those may be leases of a longer
// limit that it has replaced, or regional ones.
func (w *world) mayResume(l *limit) bool {
	isLong := func(m budget.Limit) bool { return (&limit{Limit: m}).horizon() > longestFencedPeriod }
	// A blocked token bucket may keep an earlier size, which the model does not know.
	return isLong(l.Limit) || l.isBucket() && l.Blocked ||
		slices.ContainsFunc(w.history[l.policy.Name], func(b budget.Budget) bool {
			return b.Regional.Enabled() || slices.ContainsFunc(b.Limits, func(m budget.Limit) bool {
				return m.Metric == l.Metric && isLong(m)
			})
		})
}

// resume opens the long limits, if the cluster was restored.
func (w *world) resume(step) {
	w.startNodes()
	_, err := w.operator().Resume(w.t.Context())
	if (err == nil) != (w.restores > 0) {
		w.violate("refusal", nil, "resume after %d restores: %v", w.restores, err)
	}
	if w.resumed = err == nil; w.resumed {
		recovery, err := w.operator().Recovery(w.t.Context())
		if w.check(err); !recovery.Resumed || len(recovery.Closed) > 0 {
			w.violate("persistence", nil, "got %+v after a resume", recovery)
		}
	}
	w.changed()
}

// forgetLostUsage precedes an admission by a resumed limit. The usage of the backup still counts.
func (l *limit) forgetLostUsage(key string) {
	a := l.accounts[key]
	lost := func(c charge) bool { return c.request.lost || c.onLostLease }
	if slices.ContainsFunc(a.charges, lost) {
		a.charges, a.cancelled = slices.DeleteFunc(a.charges, lost), 0
	}
	l.restoredUntil = time.Time{}
}

// markLost marks the requests that a backup lacks. A wrong wall clock may age all of its usage.
func (w *world) markLost(b *backup) {
	for _, r := range w.requests {
		// The backup lacks a settlement that followed it.
		r.refundLost = r.refundLost || r.is(durable) && r.spent < r.n
		r.lost = r.lost || w.wrongClocks || !slices.Contains(w.admitted[:b.admitted], r)
	}
}

// restoreWindows checks that the fixed windows end when they did at the time of the backup.
func (w *world) restoreWindows(b *backup) {
	for name, p := range w.policies {
		for i, l := range p.limits {
			l.boundary = b.windows[name][i]
		}
	}
	w.calendar = calendarLag{}
	w.checkWindowEnds(restartDelay)
}

// restoreKeys puts the plans and blocks of a backup into the model. A temporary block is shortened
// by the backup's age.
func (w *world) restoreKeys(b *backup) {
	for name, p := range w.policies {
		p.keys, p.dormant = maps.Clone(b.keys[name]), slices.Clone(b.dormant[name])
		w.expireBlocks(p, w.now())
		listed := w.listBlocks(p)
		for key, k := range p.keys {
			if k.ends.IsZero() {
				continue
			}
			got, want := listed[key].BlockedFor, max(0, k.ends.Sub(w.clock.now()))
			if (got - want).Abs() > prompt {
				w.violate("persistence", nil, "key %q is blocked for %s, want %s", key, got, want)
			}
			w.moveBlockEnd(p, key, w.clock.now().Add(got))
		}
	}
}
