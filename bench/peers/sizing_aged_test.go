package peers

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// agedKey formats a user's number like a UUID.
	agedKey = "%08x-0000-4000-8000-000000000000"
	// agedLength is long enough for every node to write and verify a snapshot.
	agedLength = 3 * time.Minute
)

var agedUsers = flag.Int("aged.users", sizingUsers, "the users of BenchmarkSizing/nodes/aged")

// reportAgedNodes is the per-user workload on the state that it leaves after two months: a full
// sliding window for every user, and the default usage history.
func reportAgedNodes(b *testing.B, l launcher) {
	policy := budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{
		{Metric: "requests", Kind: budget.KindSliding, Amount: 1000, Per: time.Hour}}}
	cluster := l.cluster(b, leasedWAL, policy)
	cluster.WaitConverged()
	nodes := cluster.Running()
	age := exec.CommandContext(b.Context(), testcluster.Build(b, "../..", "./node/internal/age"),
		"-key", agedKey, "-users", strconv.Itoa(*agedUsers))
	for _, id := range nodes {
		cluster.Stop(id)
		age.Args = append(age.Args, cluster.DataDir(id))
	}
	if out, err := age.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	snapshots := func(id string) []string {
		files, _ := filepath.Glob(filepath.Join(cluster.DataDir(id), "snapshots", "*[0-9]", "state.bin"))
		return files
	}
	aged := map[string][]string{}
	for _, id := range nodes {
		aged[id] = snapshots(id)
		cluster.Start(id)
	}
	cluster.WaitReady()
	reportResources(b, cluster.Process(cluster.Leader()).PID(), offeredLoad{
		perSec: sizingPerSec * *agedUsers / sizingUsers, length: agedLength,
		key:     func(n int) string { return fmt.Sprintf(agedKey, n%*agedUsers) },
		clients: openClients(b, cluster, policy)})
	var largest, size float64
	for _, id := range nodes {
		files := snapshots(id)
		if slices.Equal(files, aged[id]) {
			b.Fatalf("node %s has written no snapshot in %s", id, agedLength)
		}
		info, statErr := os.Stat(files[len(files)-1])
		peak, err := peakMegabytes(cluster.Process(id).PID())
		if err != nil || statErr != nil {
			b.Fatal(err, statErr)
		}
		largest, size = max(largest, peak), max(size, float64(info.Size())/1e6)
	}
	b.ReportMetric(largest, "peak-MB") // of any node
	b.ReportMetric(size, "snapshot-MB")
	reportBackup(b, &largeCluster{Cluster: cluster, binary: l.binary})
	compareWithFresh(b, cluster, l.cluster(b, leasedWAL, policy), policy)
}

func reportBackup(b *testing.B, c *largeCluster) {
	file := filepath.Join(b.TempDir(), "backup.json")
	state, out := c.command(b, "cluster", "backup", file)
	if !state.Success() {
		b.Fatalf("backup: %s: %s", state, out)
	}
	b.ReportMetric(fileMegabytes(b, file), "backup-MB")
	b.ReportMetric(commandMegabytes(state), "backup-command-MB")
}

// compareWithFresh reports the highest rate of both clusters, with the same users.
func compareWithFresh(b *testing.B, aged, fresh *testcluster.Cluster, policy budget.Budget) {
	users := workload{key: func(n int64) string { return fmt.Sprintf(agedKey, n%int64(*agedUsers)) }}
	var systems []system
	for name, cluster := range map[string]*testcluster.Cluster{"aged": aged, "fresh": fresh} {
		decide, err := openLeased(b.Context(), cluster.Client(), policy)
		if err != nil {
			b.Fatal(err)
		}
		systems = append(systems, system{name, decide})
	}
	compareThroughput(b, systems, perUserCallers, users)
}
