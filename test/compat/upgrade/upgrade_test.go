// Package upgrade upgrades a running cluster of an earlier release, node by node.
package upgrade

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
)

// from starts the test: it builds the releases, which takes a while, and needs their commits.
var from = flag.String("upgrade.from", "", "the commits of the releases, separated by spaces")

const (
	// patience bounds how long a node takes to start, on a busy machine.
	patience = 60 * time.Second
	// settled is how long all nodes run the new release, one of them holding the upgrade, before it is
	// believed that the rules stay: several times what a leader takes to ask everybody.
	settled = 6 * time.Second
)

// TestUpgrade: three nodes of each earlier release are upgraded one by one under load, rolled back,
// and upgraded again. While one of them holds the upgrade the cluster keeps its version, so that a
// rollback is possible. No call is lost, by clients of either release, the nodes end in the same
// state, and the trace is valid.
func TestUpgrade(t *testing.T) {
	if *from == "" {
		t.Skip("make upgrade runs this")
	}
	now := build(t, moduleRoot(t))
	for release := range strings.FieldsSeq(*from) {
		t.Run(release, func(t *testing.T) { upgrade(t, buildRelease(t, release), now) })
	}
}

func upgrade(t *testing.T, old, now binaries) {
	c := newCluster(t)
	for i := range c.nodes {
		c.start(i, old.leased)
	}
	for i := range c.nodes {
		c.await(i)
	}
	for _, name := range []string{"leased", "strict"} {
		c.put(name)
	}
	version := c.awaitVersion()
	loads := []*load{c.load(old.load, "old"), c.load(now.load, "new")}

	replace := func(i int, binary string, flags ...string) {
		c.stop(i)
		c.start(i, binary, flags...)
		c.await(i)
		if version >= replaceVersion {
			c.useReservations()
		}
	}
	replace(0, now.leased, "--hold-upgrade")
	replace(1, now.leased)
	replace(2, now.leased)
	c.rulesStay(version, settled)
	for i := range c.nodes {
		replace(i, old.leased)
	}
	for i := range c.nodes {
		replace(i, now.leased)
	}
	c.awaitStatus("the latest rules, and one cluster id", func(all []client.NodeStatus) bool {
		for _, s := range all {
			if s.RulesVersion != int(fsm.LatestVersion) ||
				s.ClusterID == "" || s.ClusterID != all[0].ClusterID {
				return false
			}
		}
		return true
	})
	c.useReservations()
	for _, l := range loads {
		l.end(t)
	}
	c.awaitStatus("the same state on all nodes", func(all []client.NodeStatus) bool {
		for _, s := range all {
			if s.AppliedIndex != all[0].AppliedIndex || s.Digest != all[0].Digest {
				return false
			}
		}
		return true
	})
	for i := range c.nodes {
		c.stop(i)
	}
	out, err := exec.Command(now.leased, "trace", "check", c.traces).CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "VALID") {
		t.Errorf("the trace is not valid: %v", err)
	}
}

// binaries are the programs of one release.
type binaries struct{ leased, load string }

func moduleRoot(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// build builds the module in a directory.
func build(t *testing.T, module string) binaries {
	t.Helper()
	out := t.TempDir()
	b := binaries{filepath.Join(out, "leased"), filepath.Join(out, "load")}
	for binary, of := range map[string]string{
		b.leased: "./cmd/leased", b.load: "./test/compat/upgrade/load",
	} {
		command(t, module, "go", "build", "-o", binary, of)
	}
	return b
}

// buildRelease builds a release from the repository's history, with the load of this one.
func buildRelease(t *testing.T, commit string) binaries {
	t.Helper()
	root := moduleRoot(t)
	known := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}")
	if err := known.Run(); err != nil {
		t.Fatalf("commit %s is not in this repository's history: "+
			"fetch all of it, with git fetch --unshallow", commit)
	}
	dir := t.TempDir()
	command(t, root, "git", "archive", "-o", filepath.Join(dir, "release.tar"), commit)
	command(t, dir, "tar", "-xf", "release.tar")
	load := filepath.Join(dir, "test/compat/upgrade/load")
	if err := os.MkdirAll(load, 0o755); err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("load/main.go")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(load, "main.go"), source, 0o600); err != nil {
		t.Fatal(err)
	}
	return build(t, dir)
}

func command(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

// cluster is three nodes on this machine.
type cluster struct {
	t      *testing.T
	traces string
	logs   *os.File // of all nodes
	nodes  [3]nodeProcess
	client *client.Client
	rounds int // of useReservations
}

// nodeProcess is one node: its flags stay the same, and its binary changes.
type nodeProcess struct {
	api   string
	flags []string
	cmd   *exec.Cmd // nil: it does not run
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	dir := t.TempDir()
	c := &cluster{t: t, traces: filepath.Join(dir, "traces")}
	if err := os.Mkdir(c.traces, 0o755); err != nil {
		t.Fatal(err)
	}
	logs, err := os.Create(filepath.Join(dir, "nodes.log"))
	if err != nil {
		t.Fatal(err)
	}
	c.logs = logs
	var gossip []string
	for i := range c.nodes {
		api, raft, own := freeAddress(t), freeAddress(t), freeAddress(t)
		id := fmt.Sprintf("n%d", i+1)
		c.nodes[i] = nodeProcess{api: api, flags: []string{"serve", "--id", id,
			"--data-dir", filepath.Join(dir, id), "--trace-dir", c.traces, "--bootstrap-expect", "3",
			"--listen", api, "--raft-listen", raft, "--gossip-listen", own}}
		gossip = append(gossip, own)
	}
	for i := range c.nodes {
		c.nodes[i].flags = append(c.nodes[i].flags, "--join", strings.Join(gossip, ","))
	}
	if c.client, err = client.New(c.endpoints()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.client.Close(context.Background())
		for i := range c.nodes {
			if c.nodes[i].cmd != nil { // the test failed
				_ = c.nodes[i].cmd.Process.Kill()
				_ = c.nodes[i].cmd.Wait()
			}
		}
		c.showLogs()
	})
	return c
}

// showLogs shows what the nodes logged last, if the test failed.
func (c *cluster) showLogs() {
	const shown = 20_000 // bytes
	if c.t.Failed() {
		if all, err := os.ReadFile(c.logs.Name()); err == nil {
			c.t.Logf("the nodes' logs end with\n%s", all[max(0, len(all)-shown):])
		}
	}
	_ = c.logs.Close()
}

// freeAddress returns an address of this host on which nothing listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	return lis.Addr().String()
}

func (c *cluster) endpoints() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.api)
	}
	return all
}

// start starts a node.
func (c *cluster) start(i int, binary string, flags ...string) {
	c.t.Helper()
	n := &c.nodes[i]
	n.cmd = exec.Command(binary, slices.Concat(n.flags, flags)...)
	n.cmd.Stdout, n.cmd.Stderr = c.logs, c.logs
	if err := n.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
}

// stop ends a node in order.
func (c *cluster) stop(i int) {
	c.t.Helper()
	n := &c.nodes[i]
	cmd := n.cmd
	n.cmd = nil
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		c.t.Fatalf("node %d did not stop in order: %v", i+1, err)
	}
}

// await waits until a node has caught up with the others.
func (c *cluster) await(i int) {
	c.t.Helper()
	var goal uint64
	for other := range c.nodes {
		if s, err := c.status(other); err == nil {
			goal = max(goal, s.AppliedIndex)
		}
	}
	c.until(fmt.Sprintf("node %d to catch up", i+1), func() bool {
		s, err := c.status(i)
		return err == nil && s.Leader != "" && s.AppliedIndex >= goal
	})
}

func (c *cluster) status(i int) (client.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	return c.client.Status(ctx, c.nodes[i].api)
}

// awaitStatus waits until all nodes answer, and what they say is as wanted.
func (c *cluster) awaitStatus(what string, ok func([]client.NodeStatus) bool) {
	c.t.Helper()
	c.until(what, func() bool {
		var all []client.NodeStatus
		for i := range c.nodes {
			s, err := c.status(i)
			if err != nil {
				return false
			}
			all = append(all, s)
		}
		return ok(all)
	})
}

func (c *cluster) until(what string, ok func() bool) {
	c.t.Helper()
	deadline := time.After(patience)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			c.t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

// awaitVersion waits until the cluster has the latest version that its nodes know, and returns it.
func (c *cluster) awaitVersion() (version int) {
	c.t.Helper()
	c.awaitStatus("the release's own version", func(all []client.NodeStatus) bool {
		version = all[0].RulesVersion
		return !slices.ContainsFunc(all, func(s client.NodeStatus) bool {
			return s.RulesVersion != version || s.RulesVersion < s.MaxRulesVersion
		})
	})
	return version
}

// rulesStay fails the test if the rules change within a time.
func (c *cluster) rulesStay(version int, d time.Duration) {
	c.t.Helper()
	end := time.After(d)
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		for i := range c.nodes {
			if s, err := c.status(i); err == nil && s.RulesVersion != version {
				c.t.Fatalf("node %d has version %d of the rules", i+1, s.RulesVersion)
			}
		}
		select {
		case <-tick.C:
		case <-end:
			return
		}
	}
}

// put creates a budget that has enough for the load. Limiters of "strict" ask for each admission.
func (c *cluster) put(name string) {
	c.t.Helper()
	b := budget.Budget{Name: name, Limits: []budget.Limit{
		{Metric: "requests", Amount: 100_000, Per: time.Second},
	}}
	if name == "strict" {
		b.Mode = budget.ModeStrict
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	if _, err := c.client.PutBudget(ctx, b); err != nil {
		c.t.Fatal(err)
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
	l := &load{name: name, cmd: exec.Command(binary, "-budgets", "leased,strict",
		"-endpoints", strings.Join(c.endpoints(), ","),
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
