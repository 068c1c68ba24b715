package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/spend"
)

// Programs use a new cluster before an operator restores a backup into it. Gateways even report
// spend for budgets that only the backup has. So a new cluster keeps a journal of that spend, and
// a restore reports it again to the loaded state.

// maxJournalEntries bounds the journal to some 60 MB. A restore would lose further spend, so
// ManualChanges reports a full journal.
const maxJournalEntries = 1 << 18

// spendJournal sums up spend by account and quarter of an hour.
type spendJournal struct {
	entries []*spend.Entry // each is immutable, so snapshots share it
	index   map[journalKey]int
}

type journalKey struct {
	budget, key, labels string
	quarter             usage.Hour
}

// add adds the spend of an entry, of which it reads only Account, Wall, Spent and Estimated.
func (j *spendJournal) add(e spend.Entry) {
	wall := backup.UnixMillis(time.Duration(e.Wall).Milliseconds())
	key := journalKey{e.Account.Budget, e.Account.Key, labelText(e.Account.Labels), usage.HourOf(wall)}
	if i, found := j.index[key]; found {
		old := j.entries[i]
		e.Wall = max(e.Wall, old.Wall)
		e.Spent = min(e.Spent+old.Spent, budget.MaxAmount)
		e.Estimated = min(e.Estimated+old.Estimated, budget.MaxAmount)
		j.entries[i] = &e
	} else if len(j.entries) < maxJournalEntries {
		if j.index == nil {
			j.index = map[journalKey]int{}
		}
		j.index[key], j.entries = len(j.entries), append(j.entries, &e)
	}
}

// UsedFor returns how long ago the cluster got its first budget, or 0 if it never had one. That is
// its whole age if the budget is from before version 10.
func (s *State) UsedFor(now budget.Instant) time.Duration {
	if s.last.Limit == 0 {
		return 0
	}
	return max(1, max(now, s.t).Sub(s.unusedUntil))
}

// expectsRestore reports whether the cluster keeps the journal.
func (s *State) expectsRestore() bool {
	return !s.version.before10() && (s.origin == nil || s.origin.Restoring) &&
		s.UsedFor(s.t) <= backup.RestoreGrace
}

// expireRestore drops the upload and the journal when they are no longer needed.
func (s *State) expireRestore() {
	if s.last.Limit == 0 && !s.version.before10() {
		s.unusedUntil = s.t
	}
	s.upload.expire(s.t)
	if len(s.journal.entries) > 0 && !s.expectsRestore() {
		s.journal = spendJournal{}
	}
}

// keepUsage adds what own has granted to the accounts of the same limits. It leaves the metrics
// that money has drawn on to keepSpend.
func (s *State) keepUsage(own *State) {
	type metric struct{ budget, name string }
	isMoney := map[metric]bool{}
	note := func(h *holds.Hold) {
		for _, t := range h.Targets {
			isMoney[metric{t.Account.Budget, t.Metric}] = true
		}
	}
	for h := range own.holds.All() {
		note(h)
	}
	for _, e := range own.journal.entries {
		note(spendLedger{own}.unreservedHold(e))
	}
	for _, name := range own.BudgetNames() {
		for _, from := range own.budgets[name].states {
			if p := s.budgets[name]; p != nil && !isMoney[metric{name, from.Spec().Metric}] {
				for _, l := range p.states {
					l.AddUsage(from)
				}
			}
		}
	}
}

// keepSpend reports the spend that own has recorded, and hands over its jobs. Reporters settle
// their other holds as unreserved spend.
func (s spendLedger) keepSpend(own *State) {
	for _, r := range own.holds.Reporters() { // so that the retry of a report does not count again
		kept := s.holds.Touch(r.ID, s.t)
		kept.Seq = max(kept.Seq, r.Seq)
	}
	report := func(e spend.Entry) {
		e.Age = max(0, s.wall().Sub(e.Wall))
		s.applyEntry(&holds.Reporter{}, &e)
	}
	for _, e := range own.journal.entries {
		report(*e)
	}
	bySerial := func(a, b *holds.Hold) int { return cmp.Compare(a.Serial, b.Serial) }
	for _, h := range slices.SortedFunc(own.holds.All(), bySerial) {
		if h.Job != nil {
			report(spend.Entry{Account: h.Account, Wall: h.Wall, Job: h.Job, Note: h.Note,
				Keep: h.Estimate()})
		}
	}
}

// labelText returns a text that identifies a list of labels.
func labelText(labels budget.Labels) string {
	parts := make([]string, len(labels))
	for i, l := range labels {
		parts[i] = l.Name + "=" + strings.NewReplacer("%", "%25", ",", "%2C").Replace(l.Value)
	}
	return strings.Join(parts, ",")
}
