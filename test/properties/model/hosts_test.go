package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// This file has what happens to the hosts over time: idle days, suspends, failovers, restarts,
// reboots and wrong wall clocks. The permitted delays come from docs/concepts/guarantees.md.

const (
	// restartDelay is the most by which a failover or a restart may delay a reset. The simulated
	// clocks do not drift, so the model allows no margin for that.
	restartDelay = time.Second
	// idleEntryInterval is the longest time for which a leader appends no log entry.
	idleEntryInterval = 10 * time.Second
)

// hostParameters are the parameters of hostOperations.
var hostParameters = map[string][]string{
	"nodes":    {"1", "3"},
	"downtime": {"ignored", "counted"}, // node.Config.CountDowntime
	// No period divides a gap.
	"gap":     {"25h0m7s", "7s", "47s", "3m7s", "1h0m17s", "73h0m37s"},
	"clients": {"running", "restarted", "restarted", "suspended"},
	"leader":  {"crash", "graceful", "partition"},
	// What happens to a follower just before a failover.
	"follower": {"running", "running", "restarted", "rebooted", "wiped"},
	"reboot":   {"none", "leader", "all", "all"},
	"node":     {"all", "n1", "n2"},
	"by":       {"26h", "-26h", "40s", "-40s", "9000h"},
	// The size of the operation contend.
	"users":     {"100"},
	"failovers": {"3"},
}

// hostOperations are the operations that generate does not draw.
var hostOperations = []operation{
	// The first step may choose the cluster. Elsewhere this operation does nothing.
	{"cluster", 0, "nodes downtime", func(*world, step) {}, ""},
	{"idle", 3, "gap clients", (*world).idle, ""},
	{"suspend", 2, "gap clients", (*world).suspend, ""},
	{"failover", 5, "leader follower clients", (*world).failover, ""},
	{"downtime", 4, "stop gap reboot clients", (*world).downtime, ""},
	{"staggered-downtime", 0, "gap", (*world).staggeredDowntime, ""},
	{"skew", 0, "node by", (*world).skew, ""},
	{"contend", 0, "kind leader users failovers", (*world).contend, ""},
}

// TestResetsByRealTime plays scripts with idle days, failovers, restarts, reboots and suspends.
func TestResetsByRealTime(t *testing.T) {
	if playSeeds(t, 6, generateTimed).Exact == 0 {
		t.Error("the scripts do not exercise the lower bound")
	}
}

// generateTimed returns a script with host operations. Three of four scripts use up one budget
// between them, with calls to which the lower bound applies. The others are those of generate.
func generateTimed(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 5))
	draw := func(op *operation) step {
		return drawStep(op, func(name string) string { return pick(random, valuesOf(name)) })
	}
	cluster := draw(operationNamed("cluster"))
	enabled := []*operation{operationNamed("restore")}
	for i, op := range hostOperations {
		enabled = append(enabled, slices.Repeat([]*operation{&hostOperations[i]}, op.weight)...)
	}
	if cluster.get("downtime") == "ignored" && random.IntN(3) == 0 {
		enabled = append(enabled, slices.Repeat([]*operation{operationNamed("skew")}, 5)...)
	}
	s := script{cluster}
	if random.IntN(4) == 0 {
		for i, next := range generate(seed) {
			if i >= len(parameters["budget"]) && random.IntN(8) == 0 {
				s = append(s, draw(pick(random, enabled)))
			}
			s = append(s, next)
		}
		return s
	}
	s = append(s, drawQuota(random))
	via := pick(random, parameters["via"])
	for range 4 {
		s = append(s, drawDemand(random, via)...)
		for range 1 + random.IntN(2) {
			s = append(s, draw(pick(random, enabled)))
		}
	}
	return append(s, drawDemand(random, via)...)
}

// drawQuota returns a step that puts a budget of one limit, which a few calls use up.
func drawQuota(random *rand.Rand) step {
	return must(parse(fmt.Sprintf("put kind=%s per=%s amount=%s keys=%s mode=%s",
		pick(random, []string{"window", "window", "sliding", "bucket", "aligned", "daily"}),
		pick(random, []string{"10s", "1m", "1h", "24h"}), pick(random, []string{"3", "8"}),
		pick(random, []string{"none", "plain"}), pick(random, []string{"leased", "strict"}))))[0]
}

// drawDemand returns calls that exceed the budget of drawQuota, and sometimes one further step.
func drawDemand(random *rand.Rand, via string) script {
	text := ""
	for _, name := range parameters["client"] {
		text += fmt.Sprintf("%s client=%s via=%s n=%d\n",
			pick(random, []string{"Decide", "Decide", "Decide", "Wait"}), name, via, 2+random.IntN(2))
	}
	text += pick(random, []string{"", "", "backup", "sleep", "sleep time=3s", "sleep time=31s",
		"block for=1m", "override amount=20 for=1m"})
	return must(parse(text))
}

// withClients runs an event that the step's clients either live through, or start after.
func (w *world) withClients(s step, event func()) {
	w.startNodes()
	w.calls.Wait()
	w.sleep(time.Millisecond) // in a trace, the event must be later than the last admission
	restarted := s.get("clients") == "restarted"
	if restarted {
		w.restartClients()
	}
	if event(); !restarted {
		return
	}
	w.restartClients()
	for _, p := range w.processes {
		p.syncedAt = w.clock.now()
	}
}

func (w *world) restartClients() {
	for _, name := range parameters["client"] {
		w.restartClient(w.processes[name])
	}
}

// skip advances the true time at once.
func (w *world) skip(length time.Duration, suspendsClients bool) {
	w.sleep(time.Millisecond) // separates the clock readings before the skip from those after it
	w.interruptLimiters()
	for _, p := range w.processes {
		p.resumedAt = w.clock.now().Add(length)
		if p.syncedAt.After(w.clock.now()) { // no timer runs in a skip, so a reconnect does not progress
			p.syncedAt = p.syncedAt.Add(length)
		}
	}
	w.clock.skip(length, suspendsClients)
	w.Skipped = true
	w.leasesStranded = true // clients cannot return their leases in time
	w.sessionsLost = w.sessionsLost || length > sessionLifetime/2
	w.spend.stranded = w.spend.stranded || len(w.spend.all) > 0
	expiries := w.expiries
	if w.sleep(0); w.expiries > expiries {
		w.expiriesLogged = time.Now().Add(spendSilenceTimeout + prompt)
	}
}

// suspend suspends the hosts of all nodes.
func (w *world) suspend(s step) {
	w.withClients(s, func() {
		w.skip(s.duration("gap"), s.get("clients") == "suspended")
		w.checkWindowEnds(0)
	})
}

// idle lets time pass without a call. Timers run during its end only.
func (w *world) idle(s step) {
	w.withClients(s, func() {
		awake := min(s.duration("gap"), idleEntryInterval+time.Second)
		w.skip(s.duration("gap")-awake, s.get("clients") == "suspended")
		w.sleep(awake)
		w.checkWindowEnds(0)
	})
}

// downtime stops all nodes for a while, and may reboot their hosts.
func (w *world) downtime(s step) {
	w.withClients(s, func() {
		var rebooted []string
		switch s.get("reboot") {
		case "all":
			rebooted = w.nodes
		case "leader":
			rebooted = []string{w.cluster.Leader()}
		}
		w.restartAfterGap(s, rebooted)
	})
}

// staggeredDowntime stops a follower before the other nodes, whose hosts then reboot.
func (w *world) staggeredDowntime(s step) {
	w.withClients(s, func() {
		first := w.cluster.Follower()
		w.cluster.Kill(first)
		w.sleep(idleEntryInterval + time.Second)
		w.restartAfterGap(s, w.cluster.Running())
	})
}

// restartAfterGap stops all nodes for the step's gap, and reboots some hosts meanwhile.
//
// Exemption: reboots may lose the time since the last log entry, and a leader appends none until
// its next timer after a suspend. Until then, an override that ended in it could come back.
func (w *world) restartAfterGap(s step, rebooted []string) {
	if len(rebooted) > 0 && !w.countsDowntime {
		w.sleep(max(0, time.Until(w.expiriesLogged)))
	}
	leader, gap := w.cluster.Leader(), s.duration("gap")
	before := w.cluster.Node(leader).Status().T
	w.outage(s)
	w.skip(gap, s.get("clients") == "suspended")
	for _, id := range rebooted {
		w.cluster.Reboot(id)
	}
	w.allRebooted = len(rebooted) == len(w.nodes)
	lagging := !w.allRebooted && !w.countsDowntime && w.runningHostsLag(rebooted)
	w.onlyLaggingHosts = lagging
	w.startNodes()
	w.note("%s succeeds %s", w.cluster.Leader(), leader)
	counted := w.cluster.Node(w.cluster.Leader()).Status().T.Sub(before)
	if lagging && counted < gap {
		w.reportViolation(violation{property: "reset", onlyLaggingHosts: true,
			message: fmt.Sprintf("cluster time advanced by %s in an outage of %s", counted, gap)})
	}
	w.awaitClients(s)
}

// runningHostsLag reports whether a rebooted host has a longer log than all running hosts.
func (w *world) runningHostsLag(rebooted []string) bool {
	lastIndex := map[bool]uint64{} // by whether the host has rebooted
	for _, id := range w.nodes {
		is := slices.Contains(rebooted, id)
		lastIndex[is] = max(lastIndex[is], must(w.stores[id].Logs.LastIndex()))
	}
	return lastIndex[true] > lastIndex[false]
}

// failover replaces the leader, which then rejoins as a follower. A single node restarts.
func (w *world) failover(s step) {
	w.withClients(s, func() {
		if len(w.nodes) > 1 {
			w.disruptFollower(s.get("follower"))
		}
		w.replaceLeader(s.get("leader"))
		w.awaitClients(s)
	})
}

// replaceLeader ends the leader's term in the given way, and returns when all nodes are ready.
func (w *world) replaceLeader(how string) {
	leader := w.cluster.Leader()
	w.beginOutage()
	switch {
	case how == "graceful":
		w.cluster.Stop(leader)
	case how == "partition" && len(w.nodes) > 1:
		w.cluster.Isolate(leader)
	default:
		w.cluster.Kill(leader)
	}
	if len(w.nodes) > 1 {
		w.note("%s succeeds %s", w.cluster.Leader(), leader)
		w.cluster.Heal()
		if how == "partition" {
			w.healedAt = time.Now()
		}
	}
	w.startNodes()
}

// disruptFollower restarts a follower, and waits only as long as the next election needs its vote.
func (w *world) disruptFollower(how string) {
	if how == "running" {
		return
	}
	id := w.cluster.Follower()
	w.note("%s is %s", id, how)
	w.cluster.Kill(id)
	switch how {
	case "rebooted":
		w.cluster.Reboot(id)
	case "wiped":
		w.cluster.Wipe(id)
	}
	if w.cluster.Start(id); how == "wiped" {
		w.cluster.WaitReady()
	}
	w.sleep(0)
}

// awaitClients waits until the clients that have lived through an outage have caught up.
func (w *world) awaitClients(s step) {
	if s.get("clients") != "restarted" {
		w.sleep(reconnectTime)
	}
}

// skew makes wall clocks wrong, unless the cluster relies on them to count downtime. From then on
// the model judges neither the lower bound nor the calendar.
func (w *world) skew(s step) {
	// The next request can end a window at once, and the trace checker requires the last admission to
	// be strictly earlier.
	w.sleep(time.Nanosecond)
	for _, id := range w.nodes {
		if !w.countsDowntime && (s.get("node") == "all" || s.get("node") == id) {
			w.wrongClocks = true
			w.clock.setSkew(id, s.duration("by"))
		}
	}
	if !w.hasAlignedLimit() { // the calendar may not be set yet
		w.correctAncientClocks()
	}
}

// permittedDelay returns by how much the outage that ends now may delay a reset.
func (w *world) permittedDelay() time.Duration {
	// The second case is the known fault lagging-host-loses-downtime, which restartAfterGap reports.
	if w.allRebooted && !w.countsDowntime || w.onlyLaggingHosts {
		return restartDelay + w.clock.now().Sub(w.lastEntry)
	}
	return restartDelay
}
