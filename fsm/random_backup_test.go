package fsm_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
)

// comparisons fail if a restored cluster differs from the source of its backup. Both have the same
// cluster time and calendar. A file appends its own in init.
var comparisons = []func(source, restored *fsm.State){compareAccess, compareBudgets}

// checkBackup backs up a state through the API, restores the file into a new cluster, and compares
// the two. Time stands still meanwhile.
func checkBackup(t *testing.T, source *fsm.State) {
	// A node upgrades an old state before it serves. At version 9 this drops what is overdue, as the
	// upgrade below would.
	if source.Version() <= 9 {
		source = upgradedCopy(source, 9)
	}
	restored := newClusterLike(source)
	var err error
	synctest.Test(t, func(t *testing.T) { err = backUpAndRestore(t.Context(), source, restored) })
	checkInvariants(restored)
	if err != nil {
		failf("%v", err)
	}
	if source.Version() == 9 { // a restore applies the settings of networks, as an upgrade does
		source = upgradedCopy(source, fsm.LatestVersion)
	}
	for _, compare := range comparisons {
		compare(source, restored)
	}
}

// upgradedCopy returns a copy of s after an upgrade to a version, which may be its own.
func upgradedCopy(s *fsm.State, to fsm.Version) *fsm.State {
	upgraded, err := fsm.Restore(bytes.NewReader(snapshotBytes(s)), nil)
	if err != nil {
		failf("restore: %v", err)
	}
	upgraded.Apply(s.Index()+1, math.MaxUint32, fsm.Entry{Epoch: s.Epoch(), Stamp: s.T(),
		Commands: []fsm.Command{upgradeCommand(to, "c")}})
	return upgraded
}

// newClusterLike returns an empty cluster of the latest version with the clocks of s.
func newClusterLike(s *fsm.State) *fsm.State {
	commands := []fsm.Command{upgradeCommand(fsm.LatestVersion, "d"),
		{Calendar: &fsm.SetCalendar{Zone: testZoneRules()}}}
	if c := s.CalendarAt(s.T()); c.Set {
		commands = append(commands,
			fsm.Command{Calendar: &fsm.SetCalendar{Leap: c.Time.Sub(budget.Calendar(s.T()))}})
	}
	fresh := fsm.New(nil)
	fresh.Apply(1, 1, fsm.Entry{Open: true})
	fresh.Apply(2, 1, fsm.Entry{Epoch: 1, Stamp: s.T(), Commands: commands})
	wall := startOfTest.Add(time.Duration(s.T()))
	if at, set := s.UsageClock(); set { // it may be wrong, and decides what the history keeps
		wall = at
	}
	fresh.Apply(3, 1, fsm.Entry{Epoch: 1, Stamp: s.T(), Wall: budget.CalendarOf(wall)})
	return fresh
}

func backUpAndRestore(ctx context.Context, source, target *fsm.State) error {
	var b admin.Backup
	err := withClient(source, func(c *admin.Client) (err error) {
		b, err = c.Backup(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if b, err = admin.ParseBackup(b.Encode()); err != nil {
		return fmt.Errorf("parse backup: %w", err)
	}
	return withClient(target, func(c *admin.Client) error {
		result, err := c.RestoreWith(ctx, b, admin.RestoreOptions{ResumeUsage: true})
		if err != nil {
			return err
		}
		return checkSkipped(source, result.Skipped)
	})
}

// mustEqual fails unless the source and the restored cluster agree in something.
func mustEqual(what string, source, restored any) {
	if !reflect.DeepEqual(source, restored) {
		failf("after a restore: %s:\nwas %+v\nis  %+v", what, source, restored)
	}
}

func compareAccess(source, restored *fsm.State) {
	clients := func(s *fsm.State) []access.Client {
		list, _ := s.Access()
		return list
	}
	virtualKeys := func(s *fsm.State) map[string]access.VirtualKey {
		keys := map[string]access.VirtualKey{}
		for _, k := range s.VirtualKeys().Keys {
			keys[k.Key.Name] = k.Key
		}
		return keys
	}
	mustEqual("clients", clients(source), clients(restored))
	mustEqual("virtual keys", virtualKeys(source), virtualKeys(restored))
	mustEqual("object secrets", source.ObjectSecrets(), restored.ObjectSecrets())
	was, _ := source.ObjectOwners(0)
	is, _ := restored.ObjectOwners(0)
	mustEqual("object owners", was, is)
}

// comparableKeys returns the accounts that have the same settings in both states. A restore skips
// ambiguous overrides, which also changes the accounts that inherit them from a name.
func comparableKeys(source *fsm.State, b budget.Budget) []string {
	ambiguous := len(ambiguousOverrides(source)) > 0
	return slices.DeleteFunc(accountKeys(b, allCallerNames), func(key string) bool {
		_, inherited := source.EffectiveSettings(b.Name, key, source.T())
		return ambiguous && len(inherited) > 0
	})
}

// compareBudgets compares the definitions, and the settings, limits and usage of each key.
func compareBudgets(source, restored *fsm.State) {
	mustEqual("budgets", source.BudgetNames(), restored.BudgetNames())
	for _, b := range source.Budgets(source.T()) {
		for _, key := range comparableKeys(source, b.Budget) {
			was, _ := source.Budget(b.Budget.Name, key)
			is, _ := restored.Budget(b.Budget.Name, key)
			what := fmt.Sprintf("budget %q key %q", b.Budget.Name, key)
			mustEqual("definition of "+what, definition(was.Budget), definition(is.Budget))
			settings, _ := was.Key.SplitAmbiguous(was.Budget.Limits)
			overrides, _ := splitOverrides(was)
			mustEqual("settings of "+what, settings, is.Key)
			mustEqual("overrides of "+what, overrides, is.Overrides)
			for i, l := range was.Limits {
				restored := is.Limits[i]
				l.Limit.Lease, restored.Limit.Lease = 0, 0
				if losesOverride(was, i, key) {
					l.Limit = was.Budget.Limits[i]
					l.Limit.Blocked = l.Limit.Blocked || was.Key.Blocked
				}
				mustEqual("limit of "+what, l.Limit, restored.Limit)
				if hasUsage(source, was.Budget, i, key) {
					compareUsage(what, was.Budget.Limits[i], l, restored)
				}
			}
		}
	}
}

// definition returns a budget without the spans of its buckets, which each cluster chooses.
func definition(b budget.Budget) budget.Budget {
	b = b.Canonical().ClampPlans()
	for i := range b.Limits {
		b.Limits[i].Lease = 0
	}
	return b
}

// hasUsage reports whether a backup has a key's whole usage of limit i of a budget. It has that of
// long limits only. It lacks the charges that belong to no key: those under an earlier key
// template, and the residual charge of a swept limit.
func hasUsage(s *fsm.State, b budget.Budget, i int, key string) bool {
	return b.Limits[i].Long() && s.HasPlainUsage(b.Name, i) && !s.HasOnlyResidual(b.Name, i, key)
}

// compareUsage compares an account of a limit that the budget defines as put.
func compareUsage(what string, put budget.Limit, was, is fsm.LimitStatus) {
	l := was.Limit
	switch {
	case l.Refills():
		// A backup has the missing tokens, which include those that a raised burst still lacks. It
		// drops the fraction of a token. A restore raises the burst of an override anew.
		forgotten := is.Used < min(was.Used, l.Burst)-1 && is.Left > was.Left+1
		withheld := is.Left < min(was.Left, put.Burst)-1
		if forgotten || withheld {
			failf("after a restore: bucket of %s:\nwas %+v\nis  %+v", what, was, is)
		}
	case l.Concurrent(): // a restore takes no more slots than the limit has now
		mustEqual("slots of "+what, min(was.Used, l.Amount), is.Used)
	default:
		if l.Kind == budget.KindWindow && was.Used > 0 && l.Align == "" &&
			was.Ends.Sub(is.Ends).Abs() > time.Second {
			failf("after a restore: the window of %s ends at %d, want %d", what, is.Ends, was.Ends)
		}
		mustEqual("usage of "+what, min(was.Used, budget.MaxAmount), is.Used)
	}
}
