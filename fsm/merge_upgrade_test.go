package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// customersFile returns a file that has each kind of key setting.
func customersFile(s documents.Source) documents.Write {
	return fileOf(s, putWithPro(50, perHour("m")),
		budget.KeySettings{Key: "blocked", Blocked: true},
		budget.KeySettings{Key: "brief", Blocked: true, BlockedFor: time.Minute},
		budget.KeySettings{Key: "paying", Plan: "pro"}, withOverride("raised", 70, 0))
}

// oldSource is a source as release 0.5.0 names it, with the ID in the records of its keys.
type oldSource struct {
	kind     documents.Kind
	name, id string
}

var oldAgent = oldSource{documents.Agent, "/etc/budgets.yaml", "aGuueS"}

// write returns the commands with which release 0.5.0 writes customersFile. That release's code has
// computed the records.
func (s oldSource) write() (definition, keys Command) {
	w, record := customersFile(documents.Source{}), ""
	for _, line := range []string{"-bpfUeoFO-NKoFO-NK", "LjQu_7ZP7nZQZP7nZQ", "WoeyJfWoeyJfWoeyJf",
		"a-69GDHk3xkNHk3xkN"} {
		record += s.id[:1] + "VU530" + line
	}
	w.Budget.Sources = []budget.Source{{Kind: string(s.kind), Name: s.name, Record: record}}
	for i, line := range []string{"wjWHrX0LyhEfRW4uP6", "wjWHrXfvMMy_HCjy6w", "knRMtmLnw-AsLnw-As",
		"FRrTO38ztjOH-dBcE1"} {
		w.Keys[i].Record = s.id + line
	}
	return Command{PutBudget: &PutBudget{Budget: w.Budget}},
		setKeysOf("b", budget.KeyAll|budget.KeyRecord, w.Keys...)
}

// restartKeeps checks that a merge changes no setting, and that the next one needs no command.
func (c *merging) restartKeeps(t *testing.T, w documents.Write, amounts string) {
	t.Helper()
	if report := c.merge(w); report.Changed || len(report.Keys) > 0 {
		t.Errorf("version %d: the unchanged file changes something: %+v", c.version, report)
	}
	if report := c.merge(w); report.Proposals > 0 {
		t.Errorf("version %d: the second restart proposes %d commands", c.version, report.Proposals)
	}
	checkAmounts(t, c.State, c.T(), amounts)
}

// editTakesEffect edits the limit and the override of customersFile, and drops the other keys.
func (c *merging) editTakesEffect(t *testing.T, s documents.Source) {
	t.Helper()
	l := perHour("m")
	l.Amount = 12
	c.merge(fileOf(s, putWithPro(50, l), withOverride("raised", 80, 0)))
	checkAmounts(t, c.State, c.T(), "other=12 raised=80 blocked=12 brief=12 paying=12")
}

// TestUpgradeKeepsWhatOperatorsDid writes a file at version 9, by either release. An operator acts
// before or after the upgrade, and the agent restarts at both versions, or only at the new one.
func TestUpgradeKeepsWhatOperatorsDid(t *testing.T) {
	patched := perHour("m")
	patched.Amount = 15
	cleared := Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: "raised", Clear: true}}
	for amounts, act := range map[string]func(*merging){
		"blocked=0 brief=0 paying=50 raised=70": func(*merging) {},

		"other=15 paying=50": func(c *merging) { c.must(putWithPro(50, patched)) },
		"paying=60":          func(c *merging) { c.must(putWithPro(60, perHour("m"))) },
		"raised=10":          func(c *merging) { c.must(cleared) },
		"raised=75":          func(c *merging) { c.must(overrideKey("raised", 75)) },
		"paying=10":          func(c *merging) { c.must(assignKeys("", "paying")) },
		"brief=10":           func(c *merging) { c.wait(time.Hour) },
		"blocked=10": func(c *merging) {
			c.must(setKeysOf("b", budget.KeyBlock, budget.KeySettings{Key: "blocked"}))
		},
	} {
		for _, steps := range []string{"oau", "oua", "oaru", "nau", "naru", "nura"} {
			t.Run(amounts+"/"+steps, func(t *testing.T) {
				c, w := newMerging(t, version9), customersFile(agentFile)
				for _, step := range steps {
					map[rune]func(){
						'o': func() { c.must(oldAgent.write()) },
						'n': func() { c.merge(w) },
						'a': func() { act(c) },
						'r': func() { c.restartKeeps(t, w, "") },
						'u': func() { c.must(upgradeTo(version10)) },
					}[step]()
				}
				c.State = restored(t, c.State, nil)
				c.restartKeeps(t, w, amounts)
				c.editTakesEffect(t, agentFile)
			})
		}
	}
}

func TestUpgradeKeepsTheIdentityOfAFile(t *testing.T) {
	oldApply := oldSource{documents.Apply, "budgets.yaml", "fVUGYq"}
	oldFleet := oldSource{documents.Agent, "budgets.yaml of web", "aHSk-w"}
	for _, tc := range []struct {
		old oldSource
		now documents.Source
	}{
		{oldApply, unnamed(documents.Apply, "budgets.yaml")},
		{oldApply, named(documents.Apply, "billing", "/ci/budgets.yaml")},
		{oldAgent, named(documents.Agent, "web", "/etc/budgets.yaml")},
		{oldFleet, named(documents.Agent, "web", "/srv/budgets.yaml")},
	} {
		for _, v := range []Version{version9, version10} { // of the first merge
			t.Run(fmt.Sprint(tc.old.name, " as ", tc.now.Name, " at ", v), func(t *testing.T) {
				c := newMerging(t, version9)
				c.must(tc.old.write())
				c.must(upgradeTo(v))
				c.restartKeeps(t, customersFile(tc.now), "blocked=0 raised=70")
				c.must(upgradeTo(version10))
				c.editTakesEffect(t, tc.now)
				for _, h := range c.Documents("b") {
					if !h.Superseded && !h.Is(tc.now) {
						t.Errorf("%s still has a definition", h)
					}
				}
			})
		}
	}
}

// Release 0.5.0 writes nothing at a restart if it reads the records that it would write itself.
func TestReleasesAlternate(t *testing.T) {
	definition, keys := oldAgent.write()
	for _, v := range []Version{version9, version10} {
		c, w := newMerging(t, v), customersFile(unnamed(documents.Agent, oldAgent.name))
		checkRecords := func() {
			t.Helper()
			if got := c.budgets["b"].Sources; !slices.Equal(got, definition.PutBudget.Budget.Sources) {
				t.Errorf("version %d: got the sources %+v, want those of 0.5.0", v, got)
			}
			for _, k := range keys.SetKeys.Keys {
				if got := c.KeyRecord("b", k.Key); got != k.Record {
					t.Errorf("version %d: got the record %q of %s, want %q", v, got, k.Key, k.Record)
				}
			}
		}
		c.merge(w)
		checkRecords()
		if c.must(definition).Changed || c.must(keys).Changed {
			t.Errorf("version %d: the same file of release 0.5.0 is a change", v)
		}
		c.editTakesEffect(t, w.Source)
		c.must(definition, keys) // a rollback
		checkRecords()
		c.must(overrideKey("raised", 75))
		c.restartKeeps(t, w, "other=10 blocked=0 brief=0 paying=50 raised=75")
		checkRecords()
		c.editTakesEffect(t, w.Source)
	}
}

func TestVersion9RefusesToEraseKeySettings(t *testing.T) {
	c := newMerging(t, version9)
	c.merge(customersFile(agentFile))
	for _, edit := range []Command{put("b", perHour("m")), keyed(put("b", perHour("other")))} {
		if _, res := c.Merge(MergeRequest{Write: fileOf(agentFile, edit)}); res.Code != CodeVersion {
			t.Errorf("got %s, want version", show(res))
		}
	}
}

// BenchmarkUpgradeKeyRecords times the upgrade with as many records as version 9 can have.
func BenchmarkUpgradeKeyRecords(b *testing.B) {
	definition, keys := oldAgent.write()
	for _, k := range keys.SetKeys.Keys[2:] {
		b.Run(k.Key, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				s := newState(upgradeTo(version9), definition)
				for names := range slices.Chunk(numberedKeys(0, 1_000_000), MaxKeysPerCommand) {
					page := slices.Repeat([]budget.KeySettings{k}, len(names))
					for i, name := range names {
						page[i].Key = name
					}
					s.applyAt(0, setKeysOf("b", budget.KeyAll|budget.KeyRecord, page...))
				}
				b.StartTimer()
				s.applyAt(0, upgradeTo(version10))
			}
		})
	}
}
