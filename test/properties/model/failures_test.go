package model

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

const (
	// longestUsualPeriod is at least the period and the fill time of every limit that generate puts.
	longestUsualPeriod = 2*time.Minute + 2*time.Second
	// sessionLifetime exceeds the time after which the cluster revokes an idle session.
	sessionLifetime = 11 * time.Minute
)

// longestPeriod returns at least the period and the fill time of every limit that was put.
func (w *world) longestPeriod() time.Duration {
	longest := longestUsualPeriod
	for _, history := range w.history {
		for _, b := range history {
			for _, l := range b.Limits {
				if l.Per >= time.Hour {
					longest = max(longest, l.Per+l.Per/100)
				}
			}
		}
	}
	return longest
}

// beginOutage precedes the loss of the leader.
func (w *world) beginOutage() {
	if !w.down {
		w.down, w.leasesStranded = true, true
		w.interruptLimiters()
		w.lastEntry = w.clock.at(time.Now().Add(-idleEntryInterval))
	}
}

// outage stops all nodes.
func (w *world) outage(s step) {
	w.beginOutage()
	for _, id := range w.nodes {
		if s.get("stop") == "graceful" {
			w.cluster.Stop(id)
		}
		w.cluster.Kill(id)
	}
	for _, p := range w.processes {
		p.link.cut()
	}
}

// startNodes ends an outage, and checks how much it has delayed the resets.
func (w *world) startNodes() {
	if !w.down {
		return
	}
	for _, id := range w.nodes {
		if !slices.Contains(w.cluster.Running(), id) {
			w.cluster.Start(id)
		}
	}
	w.cluster.WaitReady()
	maxDelay := w.permittedDelay()
	w.connectOperators()
	w.delay += maxDelay
	w.down, w.allRebooted, w.onlyLaggingHosts = false, false, false
	w.delayCalendar(maxDelay)
	w.checkWindowEnds(maxDelay)
	w.checkExpiries(maxDelay)
	w.reconnect()
}

// activeLimits returns the limits of all budgets, and the inline limits.
func (w *world) activeLimits() (limits []*limit) {
	for _, policies := range []map[string]*policy{w.policies, w.inline} {
		for _, name := range slices.Sorted(maps.Keys(policies)) {
			limits = append(limits, policies[name].limits...)
		}
	}
	return limits
}

func (w *world) reconnect() {
	w.unsyncAll(w.clock.now().Add(reconnectTime))
	w.connect()
	w.changed()
}

func (w *world) resync(s step) {
	if s.get("resync") == "yes" {
		w.sleep(reconnectTime)
	}
}

func (w *world) restart(s step) {
	w.outage(s)
	w.startNodes()
	w.resync(s)
}

func (w *world) partition(s step) {
	p := w.processes[s.get("client")]
	p.isolated, w.leasesStranded = true, true
	p.link.cut()
}

// recoverAll ends the outage, the partitions and the revocations.
func (w *world) recoverAll(s step) {
	w.allowLateAnswers()
	w.startNodes()
	for _, p := range w.processes {
		if p.isolated || p.revoked != "" {
			p.isolated, p.revoked = false, ""
			p.unsync(w.clock.now().Add(reconnectTime))
			w.disturbAll()
		}
	}
	w.putAccess()
	w.connect()
	w.resync(s)
}

// expireSessions partitions all clients until the cluster has dropped their sessions.
func (w *world) expireSessions(s step) {
	w.startNodes()
	for _, p := range w.processes {
		p.isolated = true
		p.link.cut()
	}
	w.sleep(sessionLifetime)
	w.sessionsLost = true
	w.recoverAll(s)
}

// backup is a backup file, and the configuration that it should contain.
type backup struct {
	file      admin.Backup
	admitted  int // the length of world.admitted
	budgets   map[string]budget.Budget
	overrides []savedOverride
	keys      map[string]map[string]keySettings
	dormant   map[string][]savedOverride
	windows   map[string][]time.Time // by budget: the boundary of each limit
	ledger    savedLedger
	taken     instant
	revoked   map[string]string
	edits     int
	documents map[string]documents

	virtualKeys map[string]access.VirtualKey
}

// edits counts the definitions that were put.
func (w *world) edits() (n int) {
	for _, history := range w.history {
		n += len(history)
	}
	return n
}

func (w *world) backup(step) {
	w.startNodes()
	ledger, admitted := w.saveLedger(), len(w.admitted)
	taken, err := w.operators["backup"].Admin().Backup(w.t.Context())
	w.check(err)
	w.saved = &backup{file: taken, admitted: admitted, budgets: map[string]budget.Budget{},
		revoked: map[string]string{}, edits: w.edits(), taken: w.now(), ledger: ledger,
		keys: map[string]map[string]keySettings{}, virtualKeys: maps.Clone(w.virtualKeys),
		windows: map[string][]time.Time{}, documents: maps.Clone(w.documents),
		dormant: map[string][]savedOverride{}}
	for name, p := range w.policies {
		w.saved.budgets[name], w.saved.keys[name] = p.Budget, maps.Clone(p.keys)
		w.saved.dormant[name] = slices.Clone(p.dormant)
		for _, l := range p.limits {
			w.saved.windows[name] = append(w.saved.windows[name], l.boundary)
		}
		w.saved.overrides = append(w.saved.overrides, p.savedOverrides()...)
	}
	for name, p := range w.processes {
		w.saved.revoked[name] = p.revoked
	}
}

// restore replaces the cluster as docs/operations/backup.md describes, from the last backup or a
// new one.
func (w *world) restore(s step) {
	if w.saved == nil {
		w.backup(s)
	}
	saved := w.saved
	w.saved = nil
	w.stopSources("")
	w.outage(s)
	outdated := saved.edits != w.edits() || len(saved.budgets) != len(w.policies)
	if wait := w.longestPeriod(); outdated && wait > longestUsualPeriod {
		w.skip(wait, false)
	} else if outdated {
		w.sleep(wait)
	}
	w.correctAncientClocks()
	w.newCluster()
	w.sleep(0)
	w.restores++
	w.down, w.sessionsLost = false, true
	w.resumed = s.get("limits") == "default"
	_, err := w.operator().RestoreWith(w.t.Context(), saved.file,
		admin.RestoreOptions{WaitForLeases: !w.resumed})
	w.check(err)

	w.markLost(saved)
	clear(w.removed)
	w.forgetInline()
	for name, p := range w.policies {
		w.retire(name, w.clock.now().Add(w.longestPeriod()))
		for _, l := range p.limits {
			if !w.clock.now().Before(l.restoredUntil) {
				l.lostBoundary = l.boundary
			}
			l.restoredUntil = w.clock.now().Add(l.Per)
		}
	}
	if outdated {
		clear(w.policies)
		for _, b := range saved.budgets {
			w.define(b)
		}
	}
	for name, p := range w.processes {
		p.revoked = saved.revoked[name]
	}
	w.restoreWindows(saved)
	w.documents = saved.documents
	w.restoreKeys(saved)
	w.restoreLedger(saved)
	w.virtualKeys = saved.virtualKeys
	w.verifyVirtualKeys()
	w.carryOver(saved.overrides, "")
	w.disturbAll()
	w.reconnect()
	w.resync(s)
}
