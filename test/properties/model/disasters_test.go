package model

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// This file has the disasters of docs/operations/backup.md, under the traffic of fleet_test.go. No
// client restarts. A script that uses these operations may otherwise only use cluster and sleep.

const (
	// restoreTime is how soon after a restore or a resume every limit serves.
	restoreTime = 5 * time.Minute
	// followTime is how soon clients use a cluster that has replaced theirs, or has a new leader.
	followTime = 20 * time.Second
	// fleetCost is the money that a caller reports at a time.
	fleetCost = 7
)

// disasterParameters are the parameters of disasterOperations.
var disasterParameters = map[string][]string{
	"away": {"0s", "3s", "47s"}, // how long no node runs
	// What clients do with the empty cluster before the restore.
	"first": {"nothing", "nothing", "report", "lease"},
	// What fails between the upload of a backup and its load.
	"interrupt": {"nothing", "nothing", "command", "leader"},
	"survivor":  {"leader", "follower", "lagging"},
	"pace":      {"5s", "11s"},   // how long an old member runs beside its replacement
	"lasts":     {"47s", "4m7s"}, // of a rehearsal
}

var disasterOperations = []operation{
	{"offer", 1, "budget keys kind amount per mode degraded survive", onFleet((*world).offer), ""},
	{"keep-backup", 2, "", onFleet((*world).keepBackup), ""},
	{"lose-disks", 5, "away limits first interrupt", onFleet((*world).loseDisks), ""},
	{"end-wait", 1, "", onFleet((*world).endWait), ""},
	{"rebuild", 2, "away", onFleet((*world).rebuild), ""},
	{"lose-quorum", 3, "away survivor", onFleet((*world).loseQuorum), ""},
	{"replace-members", 3, "pace", onFleet((*world).replaceMembers), ""},
	{"rehearse", 2, "lasts", onFleet((*world).rehearse), ""},
}

// TestDisasters plays scripts with restores, recoveries, rebuilds and replacements of all members.
func TestDisasters(t *testing.T) {
	tier.Long(t)
	if playSeeds(t, 2, generateDisasters).Lawful == 0 {
		t.Error("no request had to be served after a disaster")
	}
}

// generateDisasters returns a script with three disasters between backups and new budgets.
func generateDisasters(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 11))
	var text strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	oneOf := func(values string) string { return pick(random, strings.Fields(values)) }
	offer := func(name, keys, amount, per string) {
		add("offer budget=%s keys=%s amount=%s per=%s kind=%s mode=%s degraded=%s", name, keys, amount,
			per, oneOf("window sliding bucket firsthit aligned daily"), oneOf("leased leased strict"),
			oneOf("closed open"))
	}
	const periods = "10s 1m 2m 4m 24h 720h"
	var enabled []*operation
	for i, op := range disasterOperations[2:] {
		enabled = append(enabled, slices.Repeat([]*operation{&disasterOperations[2+i]}, op.weight)...)
	}
	add("cluster nodes=%s downtime=%s", oneOf("1 3 3"), oneOf("ignored counted"))
	offer("api", "plain", oneOf("20 50"), oneOf("24h 720h"))
	offer("team", oneOf("none plain"), oneOf("20 200 1000000"), oneOf(periods))
	if random.IntN(4) == 0 { // the oracle does not know the parts that a region holds
		add("offer budget=regional amount=%d per=%s kind=%s survive=%s", plentiful, oneOf(periods),
			oneOf("sliding bucket"), oneOf("10s 1m 3m"))
	}
	for range 3 {
		add("sleep time=%s", oneOf("3s 11s 31s"))
		if random.IntN(3) > 0 {
			add("keep-backup\nsleep time=%s", oneOf("100ms 11s 31s"))
		}
		if random.IntN(4) == 0 {
			offer("org", oneOf("none plain"), oneOf("20 1000000"), oneOf(periods))
		}
		add("%s", drawStep(pick(random, enabled), func(name string) string {
			return pick(random, valuesOf(name))
		}))
		if random.IntN(4) == 0 {
			add("sleep time=%s", oneOf("2m7s 5m31s"))
		}
	}
	add("%s\nsleep time=5m31s", oneOf("sleep end-wait end-wait"))
	return must(parse(text.String()))
}

// onFleet returns an operation that ends with a new hot key, so that the next one finds an account
// that is only partly used.
func onFleet(run func(*world, step)) func(*world, step) {
	return func(w *world, s step) {
		if w.fleet == nil {
			w.fleet = &fleet{stop: make(chan struct{}), lineage: newLineage(), hotKeys: 1}
		}
		run(w, s)
		w.fleet.change(func() { w.fleet.hotKeys++ })
		w.note("done at %s", time.Since(w.clock.start))
	}
}

// offer creates a budget, unless it has traffic already, and starts that.
func (w *world) offer(s step) {
	file, err := budgetfile.ParseFiles(budgetfile.File{Data: []byte(budgetFile(s))})
	w.check(err)
	b := file.Budgets[0]
	if _, exists := w.offered()[b.Name]; !exists {
		_, err = w.operator().PutBudget(w.t.Context(), b)
		w.check(err)
		w.fleet.change(func() { w.fleet.budgets[b.Name] = b })
		w.startCallers(b)
	}
}

// offered returns the budgets that have traffic.
func (w *world) offered() map[string]budget.Budget {
	budgets := map[string]budget.Budget{}
	for _, c := range w.fleet.callers { // only this goroutine changes the list
		budgets[c.budget.Name] = c.budget
	}
	return budgets
}

// keptBackup is a backup, and what it must contain.
type keptBackup struct {
	admin.Backup
	lineage
}

func (w *world) keepBackup(step) {
	f, kept := w.fleet, &keptBackup{}
	w.reportSpend()
	f.change(func() { kept.lineage = f.clone() })
	var err error
	kept.Backup, err = w.operators["backup"].Admin().Backup(w.t.Context())
	w.check(err)
	f.backup = kept
}

// reportSpend has every caller with an open limiter report a cost, and waits for the cluster.
func (w *world) reportSpend() {
	f := w.fleet
	ctx, cancel := context.WithTimeout(w.t.Context(), followTime)
	defer cancel()
	for _, c := range f.callers {
		var forKey func(string) limiter
		f.change(func() { forKey = c.forKey })
		if forKey == nil {
			continue
		}
		purse := walletOf(forKey("payer"))
		purse.Unreserved(fleetCost).Settle(fleetCost, false)
		err := purse.Reporter.Flush(ctx)
		for errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			err = purse.Reporter.Flush(ctx) // its own timeout is shorter than a move
		}
		if err != nil {
			w.violate("disaster", nil, "client %s cannot report its spend: %v", c.process.name, err)
		}
		f.change(func() { f.spend[c.budget.Name] += fleetCost })
	}
}

// disrupt runs a disaster, after whose end every lawful request must be served within a time.
func (w *world) disrupt(within time.Duration, disaster func()) {
	f := w.fleet
	w.sleep(0)
	f.change(func() { f.disrupted = true })
	disaster()
	f.change(func() {
		f.disrupted, f.reachableAt = false, time.Now().Add(followTime)
		if due := time.Now().Add(within); due.After(f.servesAt) {
			f.servesAt = due
		}
	})
}

// awaitFollowers waits until the clients must have found their cluster after the last disaster.
func (w *world) awaitFollowers() { w.sleep(max(0, time.Until(w.fleet.reachableAt))) }

// startEmpty replaces the cluster with an empty one at the original addresses, and returns what the
// lost one knew.
func (w *world) startEmpty(s step) (lost lineage) {
	f := w.fleet
	w.cluster.Close()
	w.sleep(s.duration("away"))
	f.change(func() {
		f.strandLeases()
		lost, f.lineage, f.waitsForResume = f.lineage, newLineage(), false
	})
	w.nodes = nodeNames(len(w.nodes))
	w.newCluster()
	w.connect()
	return lost
}

// rebuild replaces the cluster without a backup. The clients arrive before the budgets.
func (w *world) rebuild(s step) {
	w.disrupt(followTime, func() {
		w.startEmpty(s)
		w.putAccess()
		w.sleep(s.duration("away"))
		w.putOffered()
	})
}

// putOffered checks that the cluster has the budgets that it must know, and puts the others again.
func (w *world) putOffered() {
	f := w.fleet
	for name, b := range w.offered() {
		result, err := w.operator().PutBudget(w.t.Context(), b)
		w.check(err)
		f.change(func() {
			if _, kept := f.budgets[name]; kept == result.Changed {
				f.fail("persistence", "budget %s must be kept: %t, but got %+v", name, kept, result)
			}
			f.budgets[name] = b
		})
	}
}

// loseDisks replaces the cluster with one that is restored from the kept backup.
func (w *world) loseDisks(s step) {
	f := w.fleet
	if f.backup == nil {
		w.keepBackup(s)
	}
	w.disrupt(restoreTime, func() {
		lost, full := w.startEmpty(s), s.get("limits") == "waiting"
		if s.get("first") == "lease" {
			w.writeBudgetFiles()
		}
		if s.get("first") != "nothing" {
			w.reportSpend()
		}
		if s.get("interrupt") == "command" {
			w.interruptRestore()
		}
		w.sleep(0)
		f.change(func() { f.loading = true })
		_, err := w.operator().RestoreWith(w.t.Context(), f.backup.Backup, admin.RestoreOptions{
			WaitForLeases: full, Progress: beforeLoad(func() {
				if s.get("interrupt") == "leader" {
					w.crashLeader()
				}
			})})
		w.check(err)
		f.change(func() { f.restore(lost, full) })
		w.putOffered()
		w.checkSpend()
	})
}

// restore makes the oracle follow a restore. The fleet must be locked.
func (f *fleet) restore(lost lineage, full bool) {
	own := f.lineage
	f.lineage, f.loading, f.waitsForResume = f.backup.clone(), false, full
	f.strandLeases()
	maps.Copy(f.budgets, own.budgets)
	for name := range f.budgets {
		f.spend[name] += own.spend[name]
	}
	clear(f.fenced)
	for _, c := range f.callers {
		if full || alwaysWaits(c.budget) {
			f.fenced[c.budget.Name] = maps.Clone(lost.usage)
		}
	}
}

// beforeLoad returns a progress function that calls act once, when the upload is complete.
func beforeLoad(act func()) func(done, total int) {
	called := false
	return func(done, total int) {
		if done == total && !called {
			called = true
			act()
		}
	}
}

// writeBudgetFiles has a process write the budgets as a gateway does, and lets the cluster serve.
func (w *world) writeBudgetFiles() {
	budgets := w.offered()
	syncer := configsync.NewForGateway(w.processes[homeClient].client.Admin(),
		slog.New(slog.DiscardHandler))
	defer syncer.Close()
	syncer.Offer(configsync.Version{Name: "files",
		Files: &budgetfile.Parsed{Budgets: slices.Collect(maps.Values(budgets))}})
	ctx, cancel := context.WithTimeout(w.t.Context(), followTime+callInterval)
	defer cancel()
	syncer.Run(ctx)
	w.fleet.change(func() { w.fleet.budgets = budgets })
}

// interruptRestore ends a restore after its upload, which must leave the cluster as it was.
func (w *world) interruptRestore() {
	ctx, cancel := context.WithCancel(w.t.Context())
	defer cancel()
	_, interrupted := w.operator().RestoreWith(ctx, w.fleet.backup.Backup,
		admin.RestoreOptions{Progress: beforeLoad(cancel)})
	w.sleep(callInterval)
	recovery, err := w.operator().Recovery(w.t.Context())
	w.check(err)
	listed, err := w.operator().Budgets(w.t.Context())
	w.check(err)
	if !errors.Is(interrupted, context.Canceled) || recovery.Backup != "" ||
		len(listed) != len(w.fleet.budgets) {
		w.violate("disaster", nil, "got %+v and %d budgets after a restore that ended with: %v",
			recovery, len(listed), interrupted)
	}
}

// checkSpend checks that the usage history has exactly the spend that was not lost.
func (w *world) checkSpend() {
	for name := range w.offered() {
		page, err := w.operator().Usage(w.t.Context(), name, admin.UsageQuery{})
		w.check(err)
		var got int64
		for _, row := range page.Rows {
			if row.Metric == moneyMetric {
				got += int64(row.Used)
			}
		}
		if want := w.fleet.spend[name]; got != want {
			w.violate("usage", nil, "the history of %s has %d microdollars, want %d", name, got, want)
		}
	}
}

// endWait resumes the limits after a restore with the full wait.
func (w *world) endWait(step) {
	f := w.fleet
	if !f.waitsForResume {
		return
	}
	f.change(func() {
		f.waitsForResume, f.servesAt = false, time.Now().Add(restoreTime)
		maps.DeleteFunc(f.fenced, func(name string, _ admissionLog) bool {
			return !alwaysWaits(f.budgets[name])
		})
	})
	_, err := w.operator().Resume(w.t.Context())
	w.check(err)
}

// loseQuorum recovers the cluster from one data directory. Only a lagging survivor loses usage.
func (w *world) loseQuorum(s step) {
	f, survivor := w.fleet, w.cluster.Leader()
	if len(w.nodes) > 1 && s.get("survivor") != "leader" {
		survivor = w.cluster.Follower()
	}
	w.disrupt(followTime, func() {
		var known lineage
		lags := len(w.nodes) > 1 && s.get("survivor") == "lagging"
		if lags {
			f.change(func() { known = f.clone() })
			w.cluster.Kill(survivor)
			w.sleep(4 * callInterval)
		}
		w.cluster.Close()
		w.sleep(s.duration("away"))
		if lags {
			f.change(func() {
				f.strandLeases()
				f.lineage = known
			})
		}
		_, err := node.Recover(w.dataDir(survivor), node.RecoverOptions{})
		w.check(err)
		w.cluster.Start(survivor)
		w.cluster.WaitReady()
		for _, id := range w.nodes {
			if id != survivor {
				w.check(os.RemoveAll(w.dataDir(id)))
				w.cluster.Start(id)
			}
		}
		w.cluster.WaitReady()
		w.connectOperators()
		w.putOffered()
		w.checkSpend()
	})
}

// replaceMembers replaces each member with one at a new address, and then fails over.
func (w *world) replaceMembers(s step) {
	w.awaitFollowers()
	w.disrupt(followTime, func() {
		names := nodeNames(len(w.cluster.Endpoints()))
		spares := names[slices.Index(names, w.nodes[len(w.nodes)-1])+1:]
		for i, old := range w.nodes {
			w.cluster.Start(spares[i])
			w.cluster.WaitReady()
			w.sleep(s.duration("pace"))
			_, err := w.operator().RemoveMember(w.t.Context(), old)
			w.check(err)
			w.cluster.Stop(old)
			w.cluster.WaitReady()
		}
		w.nodes = spares[:len(w.nodes)]
		w.crashLeader()
	})
}

// crashLeader kills the leader, and starts it again once the others have elected one.
func (w *world) crashLeader() {
	leader := w.cluster.Leader()
	w.cluster.Kill(leader)
	if len(w.nodes) > 1 {
		w.cluster.Leader()
		w.sleep(followTime) // the clients must find the new leader without it
	}
	w.cluster.Start(leader)
	w.cluster.WaitReady()
}

// rehearse restores the kept backup into a second cluster, which answers at every address that
// production has left. If there is none, a follower stops for that time. Production must keep
// serving, and no client may use the rehearsal.
func (w *world) rehearse(s step) {
	if w.fleet.backup == nil {
		w.keepBackup(s)
	}
	w.awaitFollowers()
	if len(w.nodes) > 1 && w.nodes[0] == "n1" {
		follower := w.cluster.Follower()
		w.disrupt(followTime, func() { w.cluster.Stop(follower) })
		defer w.cluster.WaitReady()
		defer w.cluster.Start(follower)
	}
	rehearsal := testcluster.New(w.t, testcluster.Config{Configure: w.configureTiming})
	defer rehearsal.Close()
	marker := budget.Budget{Name: "rehearsal",
		Limits: []budget.Limit{{Metric: "req", Amount: 1, Per: time.Minute}}}
	operator := rehearsal.Client(client.WithToken("operator"), client.TokenInPlainText())
	defer operator.Close(w.t.Context()) //nolint:errcheck // it has nothing to return
	_, err := operator.Admin().RestoreWith(w.t.Context(), w.fleet.backup.Backup,
		admin.RestoreOptions{})
	w.check(err)
	_, err = operator.Admin().PutBudget(w.t.Context(), marker)
	w.check(err)
	for _, p := range w.processes {
		p.link.rehearse(rehearsal)
		defer p.link.rehearse(nil)
	}
	w.sleep(s.duration("lasts"))
	ctx, cancel := context.WithTimeout(w.t.Context(), followTime)
	defer cancel()
	for _, p := range w.processes {
		if _, err := p.client.Limiter(ctx, marker.Name); !errors.Is(err, client.ErrUnknownBudget) {
			w.violate("disaster", nil, "client %s opens a budget of the rehearsal: error %v", p.name, err)
		}
	}
}
