package fsm

import (
	"reflect"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// The file lists every third key. Its last version and commands have settings between those.
func TestPagesGiveOneResult(t *testing.T) {
	names := numberedKeys(0, 4*MaxKeysPerCommand)
	var keys [3][]budget.KeySettings
	for i, name := range names {
		keys[i%3] = append(keys[i%3], withOverride(name, budget.Credits(20+i%3), 0))
	}
	source, definition := unnamed(documents.Apply, "a.yaml"), keyed(put("b", perHour("m")))
	for _, pageSize := range []int{MaxKeysPerCommand, 333} {
		c := newMerging(t, LatestVersion)
		c.pageSize = pageSize
		check := func(w documents.Write, changes int, amounts [3]budget.Credits) {
			t.Helper()
			want, got := c.dryRun(w), c.merge(w)
			if len(got.Keys) != changes || !reflect.DeepEqual(got.Keys, want.Keys) ||
				got.AddedKeys != want.AddedKeys {
				t.Errorf("pages of %d: %d keys change and %d are added; want %d and %d, as in the dry run",
					pageSize, len(got.Keys), got.AddedKeys, changes, want.AddedKeys)
			}
			for i, name := range names {
				if limits, _ := c.Use("b", name, 0); limits[0].Left != amounts[i%3] {
					t.Fatalf("pages of %d: %s has %d, want %d", pageSize, name, limits[0].Left, amounts[i%3])
				}
			}
		}
		check(fileOf(source, definition, keys[0]...), len(keys[0]), [3]budget.Credits{20, 10, 10})
		c.must(setKeysOf("b", budget.KeyAll, keys[2][:MaxKeysPerCommand]...),
			setKeysOf("b", budget.KeyAll, keys[2][MaxKeysPerCommand:]...))
		w := fileOf(source, definition, keys[1]...)
		check(w, len(keys[0])+len(keys[1]), [3]budget.Credits{10, 21, 22})
		w.PruneKeys = true
		check(w, len(keys[2]), [3]budget.Credits{10, 21, 10})
		check(removalOf(source), len(keys[1]), [3]budget.Credits{10, 10, 10})
	}
}

// A file waited only beneath the latest override of 0, and files that waited had the same rank.
func TestFilesWaitBeneathEveryDenial(t *testing.T) {
	c := newMerging(t, LatestVersion)
	write := func(name string, amount budget.Credits) {
		c.merge(fileOf(named(documents.Apply, name, name), keyed(put("b", perHour("m"))),
			withOverride("k", amount, 0)))
	}
	write("first", 20)
	c.must(setKeysOf("b", budget.KeyOverrides, withOverride("k", 0, time.Minute)))
	write("first", 0)
	write("first", 30)
	write("second", 40)
	checkAmounts(t, c.State, 0, "k=0")
	c.wait(time.Minute)
	checkAmounts(t, c.State, c.T(), "k=40")
}

// Unblock removed the override of 0, and with it the temporary override that was waiting.
func TestUnblockAppliesAWaitingOverride(t *testing.T) {
	c := newMerging(t, LatestVersion)
	w := fileOf(agentFile, keyed(put("b", perHour("m"))), withOverride("k", 20, time.Hour))
	c.must(keyed(put("b", perHour("m"))), overrideKey("k", 0))
	c.merge(w)
	c.wait(time.Minute)
	w.Renew, w.Unblock = true, true
	c.merge(w)
	k, _ := c.KeySettings("b", "k", 0)
	if want := withOverride("k", 20, 59*time.Minute).Canonical(w.Budget); !k.Equal(want) {
		t.Errorf("got %+v, want %+v", k, want)
	}
}

// A named source was taken for another file of its kind, whose block an operator had lifted.
func TestOnlyAMovedFileRepeatsKeySettings(t *testing.T) {
	for path, amounts := range map[string]string{"/srv/budgets.yaml": "k=10", "/web.yaml": "k=0"} {
		c, definition := newMerging(t, LatestVersion), keyed(put("b", perHour("m")))
		block := budget.KeySettings{Key: "k", Blocked: true}
		c.merge(fileOf(agentFile, definition, block))
		c.must(setKeysOf("b", budget.KeyBlock, budget.KeySettings{Key: "k"}))
		c.merge(fileOf(named(documents.Agent, "web", path), definition, block))
		checkAmounts(t, c.State, 0, amounts)
	}
}

func TestAnotherPeriodIsAnEditOfTheLimit(t *testing.T) {
	c, w := newMerging(t, LatestVersion), customersFile(agentFile)
	patched, daily := perHour("m"), perHour("m")
	patched.Amount, daily.Per = 15, 24*time.Hour
	c.merge(w)
	c.must(putWithPro(50, patched), overrideKey("raised", 75), overrideKey("other", 2))
	edited := fileOf(agentFile, putWithPro(50, daily), withOverride("raised", 70, 0))
	c.merge(edited)
	c.restartKeeps(t, edited, "plain=10 raised=1800 other=48")
	c.merge(w)
	c.restartKeeps(t, w, "plain=10 raised=75 other=2")
}

func TestMalformedMergesAreRejected(t *testing.T) {
	withCommand := func(name string, value budget.Budget) func(*PutBudget) {
		return func(c *PutBudget) {
			c.Documents.Commands = []documents.Setting{{Name: name, Value: value}}
		}
	}
	for name, damage := range map[string]func(*PutBudget){
		"no limit":      withCommand("limit m/1h", budget.Budget{Keyed: true}),
		"invalid limit": withCommand("limit m/1h", budget.Budget{Limits: []budget.Limit{{}}}),
		"unknown kind":  func(c *PutBudget) { c.Documents.Documents[0].Kind = "" },
		"unsorted keys": func(c *PutBudget) { c.Edits[1].Key = c.Edits[0].Key },
		"empty key":     func(c *PutBudget) { c.Edits[0].Key = "" },
		"no setting":    func(c *PutBudget) { c.Edits[0].Put[0].Setting.Field = 0 },
		"bad amount":    func(c *PutBudget) { c.Edits[3].Put[0].Value.Amount = -1 },
	} {
		s := newState(upgradeTo(LatestVersion))
		m, _ := s.Merge(MergeRequest{Write: customersFile(agentFile)})
		damage(m.Definition.PutBudget)
		if res := s.applyAt(0, *m.Definition)[0]; res.Code != CodeInvalid {
			t.Errorf("%s: got %s, want invalid", name, show(res))
		}
	}
}

// merging returns a helper for the site's state, which the site's next entry replaces.
func (c *site) merging() *merging { return &merging{c.state(), c.T, MaxKeysPerCommand} }

// The agent has started in the empty cluster, or starts after the restore.
func TestRestoreKeepsDocuments(t *testing.T) {
	patched := perHour("m")
	patched.Amount = 15
	for _, startsEarly := range []bool{false, true} {
		lost, w := newSite(t, "a", disasterDate), customersFile(agentFile)
		lost.merging().merge(w)
		lost.must(putWithPro(50, patched), overrideKey("raised", 75))
		lost.wait(time.Hour)
		c := newSite(t, "b", lost.wall)
		if startsEarly {
			c.merging().merge(w)
		}
		c.restore(lost, false)
		if report := c.merging().merge(w); report.Proposals > 0 {
			t.Errorf("a restart writes: %+v", report)
		}
		checkAmounts(t, c.state(), c.now, "other=15 raised=75 brief=15 blocked=0 paying=50")
		// The file was edited after the backup, which replaced the operator's edits.
		c.merging().editTakesEffect(t, agentFile)
	}
}

func TestRestoreKeepsTheDocumentsOfTheEmptyCluster(t *testing.T) {
	bucket := perHour("m")
	bucket.Kind = budget.KindBucket
	for name, backup := range map[string]Command{
		"another budget": put("other", perHour("m")),
		"another limit":  putWithPro(50, bucket),
	} {
		t.Run(name, func(t *testing.T) {
			lost, w := newSite(t, "a", disasterDate, backup), customersFile(agentFile)
			c := newSite(t, "b", disasterDate)
			c.merging().merge(w)
			c.must(setKeysOf("b", budget.KeyBlock, budget.KeySettings{Key: "blocked"}),
				setKeysOf("b", budget.KeyOverrides, withOverride("raised", 75, time.Hour)))
			c.wait(time.Minute)
			c.restore(lost, false)
			c.merging().merge(w)
			checkAmounts(t, c.state(), c.now, "blocked=10 brief=10 paying=50 raised=75")
			c.wait(2 * time.Hour)
			checkAmounts(t, c.state(), c.now, "raised=70")
			c.merging().editTakesEffect(t, agentFile)
		})
	}
}

// A file that took over an equal definition left the other file's record, which then took it back.
func TestTakeoverOfAnEqualDefinitionIsRecorded(t *testing.T) {
	c := newMerging(t, LatestVersion)
	for _, path := range []string{"/1/b.yaml", "/2/b.yaml"} {
		source := unnamed(documents.Agent, path)
		source.Version = path
		c.merge(fileOf(source, keyed(put("b", perHour("m")))))
		if got := documents.Current(c.Documents("b"), source); got.Source != source {
			t.Errorf("got %+v, want %+v", got, source)
		}
	}
}

func TestPreviewAgreesWithTheEdit(t *testing.T) {
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket, budget.KindSlots}
	for _, from := range kinds {
		for _, to := range kinds {
			c := newMerging(t, LatestVersion)
			c.must(keyed(put("b", limitOfKind(from, 100, time.Minute))), sessionOn("b", "k"))
			c.must(askTimed(1, 1, 10, time.Minute))
			w := fileOf(agentFile, keyed(put("b", limitOfKind(to, 2, 2*time.Minute))))
			w.Prune = true
			before := snapshotOf(t, c.State)
			m, _ := c.Merge(MergeRequest{Write: w, DryRun: true})
			got := c.Preview(m, c.T())
			if !reflect.DeepEqual(before, snapshotOf(t, c.State)) {
				t.Errorf("%s to %s: the preview has changed the state", from, to)
			}
			c.merge(w)
			wait := c.budgets["b"].states[0].ReadyAt("k", 1, c.T()).Sub(c.T())
			losesSlots := from == budget.KindSlots && to != from
			if wait == 0 || got[0].Wait != wait || got[1].LosesSlots != losesSlots {
				t.Errorf("%s to %s: got %+v, want a wait of %v", from, to, got, wait)
			}
		}
	}
}

// Both previews once panicked: one read the first of no limits, and one a missing calendar.
func TestPreviewOfAnAddedLimit(t *testing.T) {
	daily := keyed(put("b", budget.Limit{Metric: "m", Amount: 5, Align: budget.AlignDay}))
	r := newAccountsRun(t, daily)
	r.spend(5)
	unlimited := keyed(put("b"))
	unlimited.PutBudget.Budget.Unlimited = []string{"m"}
	r.must(unlimited)
	s := restored(t, r.s, nil)
	m, _ := s.Merge(MergeRequest{Write: fileOf(agentFile, daily), DryRun: true})
	if got := s.Preview(m, s.T()); len(got) != 1 || len(got[0].Denied) != 1 {
		t.Errorf("got %+v, want the exhausted key denied", got)
	}
}
