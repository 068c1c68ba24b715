package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
)

// comparisons fail if a restored cluster differs from the source of its backup. Both have the same
// cluster time and calendar. A file appends its own in init.
var comparisons = []func(source, restored *fsm.State){compareAccess, compareBudgets}

// checkBackup restores the snapshot of a state into a new cluster, and compares
// the two. Time stands still meanwhile. It records the commands in covered, which may be nil.
func checkBackup(source *fsm.State, covered *coverage) {
	// A node upgrades an old state before it serves. The entry also ends what is overdue, as the
	// restore does: with small tables, some of that is left to the next entry.
	source = upgradedCopy(source, max(9, source.Version()))
	restored := loadInto(newClusterLike(source), source, covered)
	checkInvariants(restored)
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

// loadInto returns the state of target after a restore of the snapshot of source. Every
// other restore waits for leases, and is resumed.
func loadInto(target, source *fsm.State, covered *coverage) (restored *fsm.State) {
	var commands []fsm.Command
	offset := int64(0)
	for chunk := range slices.Chunk(snapshotBytes(source), fsm.MaxSnapshotChunk) {
		commands = append(commands,
			fsm.Command{Restore: &fsm.RestoreBackup{Upload: 1, Offset: offset, Data: chunk}})
		offset += int64(len(chunk))
	}
	commands = append(commands, fsm.Command{Restore: &fsm.RestoreBackup{Upload: 1, Offset: offset,
		Backup: strings.Repeat("b", fsm.BackupIDLen), WaitForLeases: source.Index()%2 == 0}},
		fsm.Command{Resume: &fsm.Resume{}})
	replica := fsm.FSMOf(target)
	for i, c := range commands {
		data, err := fsm.EncodeEntry(fsm.Entry{Epoch: 1, Stamp: source.T(), Commands: []fsm.Command{c}})
		if err != nil {
			failf("%v", err)
		}
		results := replica.Apply(uint64(4+i), 1, data).Results
		if res := results[0]; res.Code != fsm.CodeDone {
			failf("the restore fails: %s: %s", res.Code, res.Detail)
		}
		if covered != nil {
			covered.record(commands[i:i+1], results)
		}
	}
	replica.View(func(s *fsm.State) { restored = s })
	return restored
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
	mustEqual("object owners", source.FirstObjectOwners(), restored.FirstObjectOwners())
}

// compareBudgets compares the definitions, and the settings, limits and usage of each key.
func compareBudgets(source, restored *fsm.State) {
	mustEqual("budgets", source.BudgetNames(), restored.BudgetNames())
	for _, b := range source.Budgets(source.T()) {
		for _, key := range accountKeys(b.Budget, allCallerNames) {
			was, _ := source.Budget(b.Budget.Name, key)
			is, _ := restored.Budget(b.Budget.Name, key)
			what := fmt.Sprintf("budget %q key %q", b.Budget.Name, key)
			mustEqual("definition of "+what, definition(was.Budget), definition(is.Budget))
			mustEqual("settings of "+what, was.Key, is.Key)
			mustEqual("overrides of "+what, was.Overrides, is.Overrides)
			for i, l := range was.Limits {
				got := is.Limits[i]
				l.Limit.Lease, got.Limit.Lease = 0, 0
				mustEqual("limit of "+what, l.Limit, got.Limit)
				if resumes(restored, b.Budget, i) {
					// Holds that are overdue end at the restore, which may lower usage beyond the limit.
					lost := min(l.Used, l.Limit.Capacity()) - min(got.Used, l.Limit.Capacity())
					if lost < 0 || lost > 0 && !mayBeDrained(source, l.Limit) {
						failf("after a restore: usage of %s:\nwas %+v\nis  %+v", what, l, got)
					}
					mustEqual("end of the window of "+what, l.Ends, got.Ends)
				}
			}
		}
	}
}

// mayBeDrained reports whether a token bucket may count as drained, because the source was itself
// restored. That is not usage, and the Resume of the next restore waives it.
func mayBeDrained(source *fsm.State, l budget.Limit) bool {
	return l.Refills() && source.Recovery(source.T()).Backup != ""
}

// definition returns a budget without the spans of its buckets, which each cluster chooses.
func definition(b budget.Budget) budget.Budget {
	b = b.Canonical().ClampPlans()
	for i := range b.Limits {
		b.Limits[i].Lease = 0
	}
	return b
}

// resumes reports whether limit i of a budget continues exactly as it was in the backup. Otherwise
// it waits for the lost cluster's leases, or counts all regional parts as leased.
func resumes(restored *fsm.State, b budget.Budget, i int) bool {
	return !restored.IsClosed(b.Name, i) && !b.Regional.Enabled()
}
