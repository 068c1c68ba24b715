package fsm_test

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/zones"
)

func init() {
	register(
		generator{"failover", 2, (*world).failOver},
		generator{"recover", 1, (*world).recoverCluster},
		generator{"upgrade", 3, (*world).upgradeFurther},
		generator{"calendar", 2, (*world).correctCalendar},
		generator{"record cluster", 1, (*world).recordCluster},
		generator{"capacity", 1, func(w *world) {
			w.batch(fsm.Command{Capacity: &fsm.SetCapacity{AccountMemory: pick[int64](w,
				fsm.MinAccountMemory, 256<<20, fsm.DefaultAccountMemory, 4<<30)}})
		}},
		generator{"restore", 1, (*world).restoreBackup},
		generator{"resume", 1, func(w *world) {
			w.batch(fsm.Command{Resume: &fsm.Resume{Budget: pick(w, "", "", childBudget)}})
		}},
	)
}

// failOver opens a new epoch. An entry of the old leader follows, and one with an earlier stamp.
func (w *world) failOver() {
	old := w.state.Epoch()
	w.openEpoch()
	w.apply(fsm.Entry{Epoch: old, Stamp: w.now.Add(time.Hour),
		Commands: []fsm.Command{{DeleteBudget: &fsm.DeleteBudget{Name: childBudget}}}}, step{})
	w.apply(fsm.Entry{Epoch: w.state.Epoch(), Stamp: max(0, w.state.T()-1)}, step{})
}

// recoverCluster rebuilds the cluster from the state, as after the loss of its quorum.
func (w *world) recoverCluster() {
	w.term++
	w.apply(fsm.Entry{Open: true}, step{recoverAs: fmt.Sprintf("%0*x", fsm.ClusterIDLen, w.term)})
}

func upgradeCommand(to fsm.Version, digit string) fsm.Command {
	return fsm.Command{Upgrade: &fsm.Upgrade{Version: to,
		Cluster: strings.Repeat(digit, fsm.ClusterIDLen)}}
}

func (w *world) upgrade(to fsm.Version) { w.commit(upgradeCommand(to, "c")) }

func (w *world) upgradeFurther() {
	if v := w.state.Version(); v < fsm.LatestVersion {
		w.upgrade(pick(w, v+1, fsm.LatestVersion))
	}
}

var testZoneRules = sync.OnceValue(func() *fsm.ZoneRules {
	data, err := zones.Find(testZone)
	if err != nil {
		panic(err)
	}
	return &fsm.ZoneRules{Name: testZone, Version: zones.Version, Data: data}
})

// setCalendar sets the calendar of a new cluster.
func (w *world) setCalendar() {
	w.batch(fsm.Command{Calendar: &fsm.SetCalendar{Leap: time.Duration(startOfTest.UnixNano())}})
	if w.oneIn(2) {
		w.batch(fsm.Command{Calendar: &fsm.SetCalendar{Zone: testZoneRules()}})
	}
}

func (w *world) correctCalendar() {
	calendar := w.state.CalendarAt(w.now)
	by := pick(w, time.Second, 50*time.Minute, 40*time.Hour)
	switch {
	case !calendar.Set:
		w.setCalendar()
	case w.oneIn(4):
		w.batch(fsm.Command{Calendar: &fsm.SetCalendar{Revision: calendar.Revision, Rewind: by}})
	case !w.oneIn(3):
		w.batch(fsm.Command{Calendar: &fsm.SetCalendar{Revision: calendar.Revision, Leap: by}})
	default:
		w.batch(fsm.Command{Calendar: &fsm.SetCalendar{Revision: calendar.Revision, Slow: by}})
	}
}

func (w *world) recordCluster() {
	members := []fsm.ClusterMember{{ID: "n1", Address: "n1:7102", Voter: true},
		{ID: pick(w, "n2", "n3"), Voter: w.oneIn(2)}}
	w.batch(fsm.Command{RecordCluster: &fsm.RecordCluster{Members: members[:1+w.IntN(2)],
		Upgraded: pick(w, 0, w.state.Version()-1)}})
}

// testBackupID names the backup that logs restore.
var testBackupID = strings.Repeat("a", fsm.BackupIDLen)

// loaders add commands to each staged restore, after the budgets and before it is finished. A file
// appends its own in init.
var loaders = []func(*world){(*world).loadUsage}

// restoreBackup commits the commands of a restore, from a backup that is drawn at random.
func (w *world) restoreBackup() {
	c := &fsm.TakeOver{Backup: testBackupID,
		Last: fsm.Counters{Session: 5, Lease: 9, Limit: 2, Revision: 3}}
	if w.isVersion7() {
		c.Staged, c.Adopt, c.Access = !w.oneIn(6), !w.oneIn(6), w.clients()
	}
	if w.state.Version() >= 9 {
		c.WindowTime = pick(w, 0, 1, 777*time.Millisecond, 1000*time.Hour+17*time.Second)
		if !w.oneIn(3) { // with a wall clock of 1969, 1970, 2000 or 2200
			c.Lineage = fsm.Lineage{ID: strings.Repeat("b", fsm.ClusterIDLen),
				Since: pick[backup.UnixMillis](w, -1, 0, 946_684_800_000, 7_258_118_400_000)}
		}
	}
	if w.state.Version() > 1 && w.oneIn(2) {
		c.Cluster = strings.Repeat("b", fsm.ClusterIDLen)
		c.Removed = []fsm.Removed{pick(w, fsm.Removed{Out: time.Second},
			fsm.Removed{Budget: childBudget, Metric: "tokens", Out: pick(w, time.Second, time.Hour)})}
	}
	if w.commit(fsm.Command{TakeOver: c}); !w.state.Restoring() {
		return
	}
	for _, load := range loaders {
		w.advance()
		load(w)
	}
	if w.oneIn(8) {
		return // the restore is interrupted
	}
	w.commit(fsm.Command{Load: &fsm.Load{Backup: testBackupID, Finish: true}})
	if !w.oneIn(4) {
		w.batch(fsm.Command{Resume: &fsm.Resume{}})
	}
}

func (w *world) loadUsage() {
	b, _ := w.budget()
	c := &fsm.Load{Backup: testBackupID, Budget: b.Name}
	for _, key := range accountKeys(b, w.names) {
		st, _ := w.state.BudgetAt(b.Name, key, w.now)
		for i, l := range st.Limits {
			c.Usage = append(c.Usage, budget.CarriedUsage{Limit: i, Key: key, Window: l.Window,
				Charges: []budget.CarriedCharge{{N: w.amount(1, 30, 2000),
					For: pick(w, time.Second, l.Limit.Per/2, l.Limit.Per)}}})
		}
	}
	w.batch(fsm.Command{Load: c})
}
