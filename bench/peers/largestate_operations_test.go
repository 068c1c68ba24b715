package peers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// markedKey is the only key that has used markedUse credits, which is more than any other has.
	markedKey = "user-marked"
	markedUse = userAmount - 1
	// Requests of paddingKeys long keys grow the log quickly. One request for each paddingRatio
	// accounts makes a snapshot due.
	paddingKeys, paddingKeyLen, paddingRatio = 30_000, 200, 9
	// spareNode is the node that replaces a wiped one.
	spareNode = "n4"
)

// operate checks each operation on a filled cluster, and returns the file of its backup.
func (c *largeCluster) operate(b *testing.B) (backup string) {
	for range markedUse {
		if admitted, err := c.decide(b.Context(), markedKey); !admitted {
			b.Fatalf("%s was not admitted: %v", markedKey, err)
		}
	}
	c.checkSnapshots(b)
	c.reportPeak(b, "snapshot")
	c.underLoad(b, "metrics", func() { c.checkMetrics(b) })
	c.underLoad(b, "web-search", func() { c.checkSearch(b, "marked") })
	c.underLoad(b, "web-ui", func() { c.checkSearch(b, "") })
	c.underLoad(b, "top-keys", func() { checkMarkedKey(b, c.Admin(), admin.AccountQuery{Top: true}) })
	c.underLoad(b, "key-list", func() { c.checkKeyList(b) })
	c.underLoad(b, "doctor", func() { c.checkDoctor(b) })
	backup = filepath.Join(b.TempDir(), "backup.json")
	c.underLoad(b, "backup", func() { c.transferBackup(b, "backup", backup) })
	report(b, fileMegabytes(b, backup), "backup-MB")

	leader := c.Leader()
	c.measurePeaks(b)
	c.underLoad(b, "failover", func() {
		c.Kill(leader)
		checkMarkedKey(b, c.Admin(), keyQuery(markedKey))
	})
	c.underLoad(b, "restart", func() { c.startAndCatchUp(b, leader) })
	c.checkWipedFollower(b)
	c.WaitConverged()
	c.reportPeak(b, "peak")
	for _, id := range slices.Sorted(maps.Keys(c.peakMB)) {
		report(b, c.peakMB[id], id+"-peak-MB")
	}
	return backup
}

// checkSnapshots grows the log until a snapshot is due, and waits until every node has written one
// of all accounts.
func (c *largeCluster) checkSnapshots(b *testing.B) {
	filled := c.status(b, c.Leader()).AppliedIndex
	c.request(b, max(paddingKeys, *largeKeys/paddingRatio), func(n int64) string {
		return fmt.Sprintf("%0*d", paddingKeyLen, n%paddingKeys)
	})
	var longest time.Duration
	var newest snapshotFile
	c.underLoad(b, "snapshot-wait", func() {
		for _, id := range c.Running() {
			awaitLong(b, "a snapshot of all accounts on "+id, func() bool {
				if s := c.newestSnapshot(b, id); s != newest {
					b.Logf("%s has snapshot %+v, want an index above %d", id, s, filled)
					newest = s
				}
				return newest.index > filled
			})
			longest = max(longest, newest.took)
		}
	})
	report(b, float64(longest), "snapshot-ns")
	report(b, newest.megabytes, "snapshot-MB")
}

// allAccounts returns the number of accounts during the operations.
func allAccounts() int64 { return *largeKeys + paddingKeys + 1 }

// awaitLong polls until ok returns true, for longer than testcluster's waits.
func awaitLong(b *testing.B, what string, ok func() bool) {
	const timeout = 10 * time.Minute
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(timeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			b.Fatalf("waited %s for %s", timeout, what)
		}
	}
}

// startAndCatchUp starts a node, and waits until it has caught up and votes.
func (c *largeCluster) startAndCatchUp(b *testing.B, id string) {
	goal, monitor := c.status(b, c.Leader()).AppliedIndex, c.Admin()
	c.Start(id)
	awaitLong(b, id+" to catch up", func() bool {
		st, err := monitor.Status(b.Context(), c.Endpoint(id))
		return err == nil && st.AppliedIndex >= goal
	})
	c.WaitReady()
}

// snapshotFile describes a complete snapshot.
type snapshotFile struct {
	index     uint64
	took      time.Duration // to write and verify it
	megabytes float64
}

// newestSnapshot returns the zero value if a node has no snapshot.
func (c *largeCluster) newestSnapshot(b *testing.B, id string) (newest snapshotFile) {
	dir := filepath.Join(c.DataDir(id), "snapshots")
	entries, err := os.ReadDir(dir)
	if err != nil {
		b.Fatal(err)
	}
	for _, e := range entries {
		var term, index uint64
		var began int64
		_, _ = fmt.Sscanf(e.Name(), "%d-%d-%d", &term, &index, &began) // otherwise index stays 0
		meta, metaErr := os.Stat(filepath.Join(dir, e.Name(), "meta.json"))
		state, stateErr := os.Stat(filepath.Join(dir, e.Name(), "state.bin"))
		if index > newest.index && !strings.HasSuffix(e.Name(), ".tmp") && metaErr == nil &&
			stateErr == nil { // the node may just have deleted it
			newest = snapshotFile{index, meta.ModTime().Sub(time.UnixMilli(began)),
				float64(state.Size()) / 1e6}
		}
	}
	return newest
}

func (c *largeCluster) status(b *testing.B, id string) admin.NodeStatus {
	st, err := c.Admin().Status(b.Context(), c.Endpoint(id))
	if err != nil {
		b.Fatal(err)
	}
	return st
}

// get requests a page of a node, with the timeout of the web UI.
func (c *largeCluster) get(b *testing.B, id, path string) []byte {
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet,
		"http://"+c.web[id]+path, nil)
	if err != nil {
		b.Fatal(err)
	}
	response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		b.Fatalf("%s of %s: %s, %v: %.200s", path, id, response.Status, err, body)
	}
	return body
}

func (c *largeCluster) checkMetrics(b *testing.B) {
	for _, id := range c.Running() {
		var accounts float64
		_, rest, _ := bytes.Cut(c.get(b, id, "/metrics"), []byte(`_table_entries{table="accounts"} `))
		if _, err := fmt.Sscan(string(rest), &accounts); accounts != float64(allAccounts()) {
			b.Errorf("node %s reports %.0f accounts (%v), want %d", id, accounts, err, allAccounts())
		}
	}
}

// checkSearch polls like the web UI until the leader has scanned its keys.
func (c *largeCluster) checkSearch(b *testing.B, text string) {
	leader := c.Leader()
	var d overview.Document
	testcluster.Eventually(b, "a complete overview", func() bool {
		d = overview.Document{}
		if err := json.Unmarshal(c.get(b, leader, "/overview.json?find="+text), &d); err != nil {
			b.Fatal(err)
		}
		return !d.Scanning
	})
	if len(d.Limits) == 0 || d.Limits[0].Key != markedKey || d.Limits[0].Used != markedUse {
		b.Errorf("a search for %q lists %+v first, want %s", text, d.Limits[:min(1, len(d.Limits))],
			markedKey)
	}
}

func keyQuery(key string) (q admin.AccountQuery) {
	q.Key = key
	return q
}

func checkMarkedKey(b *testing.B, c *admin.Client, q admin.AccountQuery) {
	page, err := c.Accounts(b.Context(), largeBudget().Name, q)
	if err != nil || len(page.Accounts) == 0 {
		b.Fatalf("got %+v and %v, want %s", page, err, markedKey)
	}
	if first := page.Accounts[0]; first.Key != markedKey || first.Limits[0].Spent != markedUse {
		b.Errorf("got %+v, want %s with a use of %d", first, markedKey, markedUse)
	}
}

// command runs leased with its default timeout.
func (c *largeCluster) command(b *testing.B, args ...string) (*os.ProcessState, string) {
	var endpoints []string
	for _, id := range c.Running() {
		endpoints = append(endpoints, c.Endpoint(id))
	}
	cmd := exec.CommandContext(b.Context(), c.binary,
		append(args, "--endpoints", strings.Join(endpoints, ","))...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		b.Fatal(err)
	}
	return cmd.ProcessState, string(out)
}

func (c *largeCluster) checkKeyList(b *testing.B) {
	state, out := c.command(b, "key", "list", largeBudget().Name, "--top", "10")
	if !state.Success() || !strings.Contains(out, markedKey) {
		b.Errorf("key list: %s, want %s in: %s", state, markedKey, out)
	}
}

// checkDoctor expects that doctor reaches every node and judges the quorum. It may have findings,
// such as a nearly full budget.
func (c *largeCluster) checkDoctor(b *testing.B) {
	_, out := c.command(b, "doctor")
	fmt.Println(out)
	for _, want := range []string{"3 nodes responded", "no digests differ", "ok       quorum"} {
		if !strings.Contains(out, want) {
			b.Errorf("doctor does not report %q:\n%s", want, out)
		}
	}
}

// transferBackup runs the command backup or restore, which must count all accounts.
func (c *largeCluster) transferBackup(b *testing.B, command string, args ...string) {
	state, out := c.command(b, append([]string{"cluster", command}, args...)...)
	if want := fmt.Sprintf("usage of %d accounts", allAccounts()); !state.Success() ||
		!strings.Contains(strings.ReplaceAll(out, ",", ""), want) {
		b.Errorf("%s: %s, want %q in: %s", command, state, want, out[max(0, len(out)-1000):])
	}
	report(b, commandMegabytes(state), command+"-command-MB")
}

// commandMegabytes returns the peak memory of a command that has ended.
func commandMegabytes(state *os.ProcessState) float64 {
	return float64(state.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6
}

// checkWipedFollower replaces a follower by a node with an empty data directory.
func (c *largeCluster) checkWipedFollower(b *testing.B) {
	follower := c.Follower()
	c.measurePeaks(b)
	c.Kill(follower)
	testcluster.Eventually(b, "the follower's removal", func() bool {
		state, _ := c.command(b, "cluster", "remove", follower)
		return state.Success()
	})
	c.underLoad(b, "wiped-follower", func() { c.startAndCatchUp(b, spareNode) })
	installed := strings.Count(c.Log(spareNode), "Installed remote snapshot")
	if report(b, float64(installed), "snapshots-installed"); installed != 1 {
		b.Errorf("the new follower has installed %d snapshots, want 1", installed)
	}
}

// checkRestore restores a backup into a new cluster, which then enforces the usage.
func checkRestore(b *testing.B, c *largeCluster, backup string) {
	defer c.Close()
	began := time.Now()
	c.transferBackup(b, "restore", backup, "--resume-usage")
	report(b, float64(time.Since(began)), "restore-ns")
	c.reportPeak(b, "restore")
	checkMarkedKey(b, c.Admin(), keyQuery(markedKey))
	c.WaitConverged()
	c.checkMetrics(b)
}

func fileMegabytes(b *testing.B, path string) float64 {
	info, err := os.Stat(path)
	if err != nil {
		b.Fatal(err)
	}
	return float64(info.Size()) / 1e6
}
