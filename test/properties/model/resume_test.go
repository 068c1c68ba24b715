package model

import (
	"maps"
	"slices"
	"time"
)

// This file has what a restore does to key settings and usage. See docs/operations/backup.md.

// isLong reports whether a backup has the usage of the limit. A blocked token bucket may keep an
// earlier size, which the model does not know.
func (l *limit) isLong() bool {
	return l.horizon() >= 2*time.Minute || l.isBucket() && l.Blocked
}

// savedUsage is a lower bound of an account's usage in a backup.
type savedUsage struct {
	policy  string
	limit   int
	caller  string
	charges []charge
}

// savedUsage returns the admissions that count against the long windows of p.
func (w *world) savedUsage(p *policy) (saved []savedUsage) {
	for i, l := range p.limits {
		for _, caller := range parameters["key"] {
			a := l.accounts[accountKey(p.Budget, caller)]
			if l.isLong() && !l.isSlots() && !l.Blocked && len(a.credits) == 0 && w.restores == 0 {
				saved = append(saved, savedUsage{p.Name, i, caller, slices.Clone(a.charges)})
			}
		}
	}
	return saved
}

// verifyResumed checks that the usage of a backup still counts after a resume.
func (w *world) verifyResumed(b *backup) {
	for _, saved := range b.usage {
		p := w.policies[saved.policy]
		key, then := accountKey(p.Budget, saved.caller), *p.limits[saved.limit]
		then.accounts = map[string]*account{key: {charges: saved.charges}}
		if then.isBucket() && (then.overridden || len(w.history[p.Name]) > 1) {
			continue // the refill rate was not constant
		}
		most := max(0, then.mostLeft(key, w.now()))
		if got := w.getBudget(p, saved.caller).Limits[saved.limit].Left; int64(got) > most {
			w.violate("limit", nil, "budget %s, key %q: %d left after the resume, want at most %d",
				p.Name, key, got, most)
		}
	}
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

// forgetLostCluster precedes an admission by a resumed limit. The guarantee then covers only the
// admissions of the new cluster; verifyResumed checks the usage from before the backup.
func (w *world) forgetLostCluster(l *limit, key string) {
	a := l.accounts[key]
	lost := func(c charge) bool { return c.request.restores < w.restores || c.onLostLease }
	if slices.ContainsFunc(a.charges, lost) {
		a.charges, a.cancelled = slices.DeleteFunc(a.charges, lost), 0
	}
	l.restoredUntil = time.Time{}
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
		p.keys = maps.Clone(b.keys[name])
		listed := w.listKeys(p)
		for key, k := range p.keys {
			if k.ends.IsZero() {
				continue
			}
			got, want := listed[key].BlockedFor, max(0, k.ends.Sub(w.clock.now()))
			if (got - want).Abs() > prompt {
				w.violate("persistence", nil, "key %q is blocked for %s, want %s", key, got, want)
			}
			p.keys[key] = keySettings{k.plan, got > 0, w.endOf(got)}
		}
	}
}
