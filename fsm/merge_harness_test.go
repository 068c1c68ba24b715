package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// merging is a state that merges as a leader and its client do together.
type merging struct {
	*State
	t fataler
	// pageSize is the number of listed keys in a request.
	pageSize int
}

// agentFile is the source of an agent without --source.
var agentFile = documents.Source{Kind: documents.Agent, Name: "/etc/budgets.yaml",
	Path: "/etc/budgets.yaml", Fleet: "f", Version: "1"}

func newMerging(t fataler, v Version) *merging {
	return &merging{newState(upgradeTo(v)), t, MaxKeysPerCommand}
}

// mergeReport is what a client learns from all pages of a merge.
type mergeReport struct {
	Outcome   documents.Outcome
	Changed   bool
	Budget    budget.Budget
	Keys      []documents.KeyChange
	AddedKeys int
	Proposals int
}

// must applies commands that a leader would propose, and that must succeed.
func (c *merging) must(commands ...Command) (res Result) {
	c.t.Helper()
	for _, command := range commands {
		if rejection, rejected := fsmOf(c.State).PrepareProposal(command); rejected {
			c.t.Fatalf("the leader rejects the command: %s", show(rejection))
		}
		res = c.applyAt(c.T(), recoded(c.t, Entry{Commands: []Command{command}}).Commands...)[0]
		if res.Code != CodeDone {
			c.t.Fatalf("got %s, want done", show(res))
		}
	}
	if err := Check(c.State); err != nil {
		c.t.Fatalf("%v", err)
	}
	return res
}

func (c *merging) wait(d time.Duration) { c.applyAt(c.T().Add(d)) }

func (c *merging) merge(w documents.Write) mergeReport {
	c.t.Helper()
	return c.mergePages(w, false)
}

func (c *merging) dryRun(w documents.Write) mergeReport {
	c.t.Helper()
	return c.mergePages(w, true)
}

// mergePages follows admin.Client.Merge and the server's mergeOnce.
func (c *merging) mergePages(w documents.Write, dryRun bool) (report mergeReport) {
	c.t.Helper()
	const maxRequests = 100
	r, listed := MergeRequest{Write: w, DryRun: dryRun}, w.Keys
	for request := range maxRequests {
		for len(listed) > 0 && listed[0].Key <= r.After {
			listed = listed[1:]
		}
		r.Keys, r.More = listed[:min(len(listed), c.pageSize)], len(listed) > c.pageSize
		m, res := c.Merge(r)
		if res.Code != CodeDone {
			c.t.Fatalf("merge: got %s, want done", show(res))
		}
		if command := cmp.Or(m.Definition, m.Keys); command != nil {
			report.Proposals++
			if !dryRun {
				res = c.must(*command)
			}
		}
		if !dryRun && m.Definition != nil && m.Keys != nil {
			m.Next, m.Done = r.After, false
			if res.Keys == 0 {
				m.KeyChanges, m.AddedKeys = nil, 0
			}
		}
		if request == 0 || w.Remove {
			report.Outcome, report.Budget = m.Outcome, m.Budget
		}
		report.Changed, report.AddedKeys = report.Changed || m.Changed, report.AddedKeys+m.AddedKeys
		report.Keys, r.After = append(report.Keys, m.KeyChanges...), m.Next
		if m.Done {
			return report
		}
	}
	c.t.Fatalf("the merge is not done after %d requests", maxRequests)
	return report
}

// fileOf returns the write of a source with a definition and the settings of some keys.
func fileOf(s documents.Source, definition Command, keys ...budget.KeySettings) documents.Write {
	w := documents.Write{Source: s, Budget: definition.PutBudget.Budget.Canonical(),
		Fields: budget.KeyAll}
	for _, k := range keys {
		w.Keys = append(w.Keys, k.Canonical(w.Budget))
	}
	slices.SortFunc(w.Keys, func(a, b budget.KeySettings) int { return cmp.Compare(a.Key, b.Key) })
	return w
}

func removalOf(s documents.Source) documents.Write {
	return documents.Write{Source: s, Budget: budget.Budget{Name: "b"}, Remove: true}
}

// unnamed returns the source of a file without --source.
func unnamed(kind documents.Kind, path string) documents.Source {
	return documents.Source{Kind: kind, Name: path, Path: path}
}

func named(kind documents.Kind, name, path string) documents.Source {
	return documents.Source{Kind: kind, Name: name, Named: true, Path: path}
}

// withOverride returns the settings of a key that has an override of the metric m.
func withOverride(key string, amount budget.Credits, d time.Duration) budget.KeySettings {
	return budget.KeySettings{Key: key, Overrides: []budget.KeyOverride{
		{LimitAmount: budget.LimitAmount{Metric: "m", Amount: amount}, For: d}}}
}
