//go:build integration

// Package upgrade upgrades a running cluster of the last release, node by node.
package upgrade

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// patience bounds a request, on a busy machine.
	patience = 60 * time.Second
	// settled is how long all nodes run the new release, one of them holding the upgrade, before it is
	// believed that the rules stay: several times what a leader takes to ask everybody.
	settled = 6 * time.Second
	// mixed is how long clients of both releases share the upgraded cluster: more than a period.
	mixed = 5 * time.Second
)

// budgets are shared by the clients of both releases. The small limits are always exhausted, so
// leases of both releases compete for one account, and callers of both wait for it.
var budgets = []budget.Budget{
	{Name: "leased", Limits: limit(budget.KindWindow, 100_000)},
	{Name: "strict", Limits: limit(budget.KindWindow, 100_000),
		Rules: budget.Rules{Mode: budget.ModeStrict}},
	{Name: "sliding", Limits: limit(budget.KindSliding, 200)},
	{Name: "bucket", Limits: limit(budget.KindBucket, 100)},
	{Name: "keyed-window", Keyed: true, Limits: limit(budget.KindWindow, 200)},
	{Name: "keyed-sliding", Keyed: true, Limits: limit(budget.KindSliding, 100_000)},
	{Name: "keyed-bucket", Keyed: true, Limits: limit(budget.KindBucket, 100)},
}

// limit returns a limit whose windows last a second or more. A bucket with the default burst has
// windows of 250 ms, which a round trip on a slow machine exceeds.
func limit(kind budget.Kind, amount budget.Credits) []budget.Limit {
	l := budget.Limit{Metric: "requests", Kind: kind, Amount: amount, Per: 4 * time.Second}
	switch kind {
	case budget.KindSliding:
		l.Slots = 4
	case budget.KindBucket:
		l.Burst = 4 * amount // a bucket fills in 16 windows
	default:
	}
	return []budget.Limit{l}
}

// TestUpgrade: three nodes of the last release are upgraded one by one under load, rolled back,
// and upgraded again. While one of them holds the upgrade the cluster keeps its version, so that a
// rollback is possible. No call is lost, by clients of either release, the nodes end in the same
// state, and the trace is valid. The release's CLI also works with a cluster of today.
func TestUpgrade(t *testing.T) {
	// Both are built before any cluster runs, because a compiler would starve it.
	old, now := buildLastRelease(t), build(t, root)
	t.Run("cli", func(t *testing.T) { checkOldCLI(t, old.leased) })
	t.Run("nodes", func(t *testing.T) { upgrade(t, old, now) })
}

func upgrade(t *testing.T, old, now binaries) {
	c := newCluster(t, old.leased)
	c.Put(budgets...)
	version := c.status("n1").RulesVersion
	loads := []*load{c.load(old.load, "old"), c.load(now.load, "new")}

	replace := func(id, binary string, flags ...string) {
		c.binary, c.flags = binary, flags
		c.Restart(id)
		c.checkStore(id)
		c.useReservations()
		c.checkBlockedKey()
	}
	replace("n1", now.leased, "--hold-upgrade")
	replace("n2", now.leased)
	replace("n3", now.leased)
	c.rulesStay(version, settled)
	for _, binary := range []string{old.leased, now.leased} {
		for _, id := range c.Running() {
			replace(id, binary)
		}
	}
	testcluster.Eventually(t, "the latest rules, and one cluster id", func() bool {
		cluster := c.status("n1").ClusterID
		return cluster != "" && !slices.ContainsFunc(c.Running(), func(id string) bool {
			s := c.status(id)
			return s.RulesVersion != int(fsm.LatestVersion) || s.ClusterID != cluster
		})
	})
	c.useReservations()
	// Clients that start now use all features of the latest version, or none of them.
	loads = append(loads, c.load(old.load, "late-old"), c.load(now.load, "late-new"))
	c.rulesStay(int(fsm.LatestVersion), mixed)
	c.checkExhausted()
	for _, l := range loads {
		l.end(t)
	}
	c.WaitConverged()
	for _, id := range c.Running() {
		c.Stop(id)
	}
	out, err := exec.Command(now.leased, "trace", "check", c.traces).CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "VALID") {
		t.Errorf("the trace is not valid: %v", err)
	}
}

// cluster is three node processes.
type cluster struct {
	*testcluster.Cluster
	t      *testing.T
	traces string
	client *client.Client
	stores map[string]string // the log store of each node
	rounds int               // of useReservations

	// The next node that starts runs this binary, with these flags.
	binary string
	flags  []string
}

// newCluster starts nodes with BoltDB, but n3 with a write-ahead log. Only the first binary is told
// the store: a later release must find it out.
func newCluster(t *testing.T, binary string) *cluster {
	t.Helper()
	c := &cluster{t: t, traces: t.TempDir(), binary: binary,
		stores: map[string]string{"n1": "boltdb", "n2": "boltdb", "n3": "wal"}}
	c.Cluster = testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3,
		Command: func(id string) []string {
			command := append([]string{c.binary, "serve", "--trace-dir", c.traces}, c.flags...)
			if c.binary == binary {
				command = append(command, "--log-store", c.stores[id])
			}
			return command
		}})
	c.client = c.Client()
	return c
}

// checkExhausted fails the test unless the load uses up the small limits.
func (c *cluster) checkExhausted() {
	c.t.Helper()
	for name, key := range map[string]string{
		"sliding": "", "bucket": "", "keyed-window": "busy", "keyed-bucket": "busy",
	} {
		testcluster.Eventually(c.t, "an exhausted limit of "+name, func() bool {
			s, err := c.client.Admin().GetBudget(c.t.Context(), name, key)
			return err == nil && s.Limits[0].Left < s.Limits[0].Limit.Bound()/10
		})
	}
}

// checkStore fails the test unless a node has the log store that it was created with.
func (c *cluster) checkStore(id string) {
	c.t.Helper()
	_, err := os.Stat(filepath.Join(c.DataDir(id), "wal"))
	if hasWAL := err == nil; hasWAL != (c.stores[id] == "wal") {
		c.t.Errorf("node %s has a write-ahead log: %t, want the store %s", id, hasWAL, c.stores[id])
	}
}

// status returns the status of a node, as soon as it responds.
func (c *cluster) status(id string) (s admin.NodeStatus) {
	c.t.Helper()
	testcluster.Eventually(c.t, "the status of "+id, func() bool {
		var err error
		s, err = c.client.Admin().Status(c.t.Context(), c.Endpoint(id))
		return err == nil
	})
	return s
}

// rulesStay fails the test if the rules change within a time.
func (c *cluster) rulesStay(version int, d time.Duration) {
	c.t.Helper()
	end := time.After(d)
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		for _, id := range c.Running() {
			if got := c.status(id).RulesVersion; got != version {
				c.t.Fatalf("node %s has version %d of the rules", id, got)
			}
		}
		select {
		case <-tick.C:
		case <-end:
			return
		}
	}
}

// load is a process that calls the cluster all the time.
type load struct {
	name string
	cmd  *exec.Cmd
	stop io.Closer
	out  *bufio.Reader
}

// load starts one, and waits until it is at work.
func (c *cluster) load(binary, name string) *load {
	c.t.Helper()
	names := map[bool][]string{}
	for _, b := range budgets {
		names[b.Keyed] = append(names[b.Keyed], b.Name)
	}
	l := &load{name: name, cmd: exec.Command(binary,
		"-budgets", strings.Join(names[false], ","), "-keyed", strings.Join(names[true], ","),
		"-endpoints", strings.Join(c.Endpoints(), ","),
		"-trace", filepath.Join(c.traces, "load-"+name+".jsonl"))}
	l.cmd.Stderr = c.t.Output()
	input, err := l.cmd.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	output, err := l.cmd.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	l.stop, l.out = input, bufio.NewReader(output)
	if err := l.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	if _, err := l.out.ReadString('\n'); err != nil {
		c.t.Fatalf("the load of the %s client does not run: %v", name, err)
	}
	return l
}

// end stops the load, and fails the test if a call was lost.
func (l *load) end(t *testing.T) {
	t.Helper()
	if err := l.stop.Close(); err != nil {
		t.Fatal(err)
	}
	var report struct {
		Done, Lost int
		Why        string
	}
	err := json.NewDecoder(l.out).Decode(&report)
	if err := l.cmd.Wait(); err != nil {
		t.Error(err)
	}
	t.Logf("%s client: %+v", l.name, report)
	if err != nil || report.Lost > 0 || report.Done == 0 {
		t.Errorf("%s client: %d calls lost of %d: %s %v", l.name, report.Lost,
			report.Lost+report.Done, report.Why, err)
	}
}
