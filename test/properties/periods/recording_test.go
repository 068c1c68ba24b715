package periods

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/testing/testcluster"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// perSecond is how many requests the client admits in each second: one on a lease of "api", and one
// direct decision of "users".
const perSecond = 2

// file is the lines of a trace file, with its header and end.
type file []trace.Event

// recording is the rotated files of one node and one client, oldest first.
type recording struct {
	node, client []file
	began        time.Time
}

// record runs a cluster for ten minutes of virtual time.
func record(t *testing.T) recording {
	rec := recordCluster(t, 1, 600, func(int, *testcluster.Cluster) {})
	if len(rec.node) < 8 || len(rec.client) < 4 {
		t.Fatalf("got %d node files and %d client files, want several of each", len(rec.node),
			len(rec.client))
	}
	return rec
}

// restartAfter is the second from which recordRestarts restarts the nodes.
const restartAfter = 180

// recordRestarts runs three nodes, and restarts one after the other.
func recordRestarts(t *testing.T) recording {
	return recordCluster(t, 3, 220, func(second int, cluster *testcluster.Cluster) {
		if i := second - restartAfter; i >= 0 && i < 15 && i%5 == 0 {
			cluster.Restart(fmt.Sprint("n", 1+i/5))
			cluster.WaitReady()
		}
	})
}

func recordCluster(
	t *testing.T, nodes, seconds int, each func(second int, _ *testcluster.Cluster),
) (rec recording) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		origin := time.Now().Add(-time.Second)
		clock := trace.Clock{Name: "virtual", Now: func() int64 { return int64(time.Since(origin)) }}
		cluster := testcluster.New(t, testcluster.Config{Nodes: nodes, Configure: func(cfg *node.Config) {
			if nodes > 1 { // few heartbeats, and a snapshot that is old at the restarts
				cfg.SnapshotThreshold, cfg.SnapshotInterval = 250, 5*time.Second
				cfg.CommitTimeout, cfg.HeartbeatTimeout = time.Second, time.Second
				cfg.LeaderLeaseTimeout = time.Second
			}
			cfg.TraceDir, cfg.TraceClock, cfg.TraceCheckpointEvery = dir, clock, 60
		}})
		limit := budget.Limit{Metric: "requests", Amount: 1000, Per: time.Hour}
		sliding := budget.Limit{Metric: "requests", Amount: 100, Per: time.Minute,
			Kind: budget.KindSliding}
		tokens := budget.Limit{Metric: "tokens", Amount: 1e6, Per: time.Minute}
		cluster.Put(budget.Budget{Name: "api", Limits: []budget.Limit{sliding, tokens}},
			budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{limit}})
		w, err := trace.CreateDir(filepath.Join(dir, "client"),
			trace.Event{Run: "default", Recorder: "app", Role: trace.RoleFleet}, clock,
			trace.WithMaxBytes(800_000))
		check(t, err)
		c := cluster.Client(client.WithTrace(w))
		api, err := c.Limiter(t.Context(), "api", client.WithoutPrefetch())
		check(t, err)
		users, err := c.Keyed(t.Context(), "users")
		check(t, err)
		rec.began = time.Now()
		for i := range seconds {
			each(i, cluster)
			check(t, api.WaitCost(t.Context(), client.Cost{"requests": 1, "tokens": int64(20 + i%37)}))
			check(t, users.For(fmt.Sprint("user", i%50)).Wait(t.Context(), 1))
			//nolint:forbidigo // in a synctest bubble
			time.Sleep(time.Until(rec.began.Add(time.Duration(i+1) * time.Second)))
		}
		check(t, c.Close(t.Context()))
		check(t, w.Close())
		cluster.Close()
	})
	rec.node, rec.client = readFiles(t, dir), readFiles(t, filepath.Join(dir, "client"))
	return rec
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFiles(t *testing.T, dir string) (files []file) {
	paths, err := trace.Files(dir)
	check(t, err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		check(t, err)
		var f file
		for line := range strings.Lines(string(data)) {
			f = append(f, trace.Event{})
			check(t, json.Unmarshal([]byte(line), &f[len(f)-1]))
		}
		files = append(files, f)
	}
	return files
}

// clone returns a copy that a test may edit.
func (rec recording) clone() recording {
	deep := func(files []file) (copies []file) {
		for _, f := range files {
			copies = append(copies, slices.Clone(f))
		}
		return copies
	}
	return recording{deep(rec.node), deep(rec.client), rec.began}
}

// onSeparateHosts returns a copy in which the client has its own clock.
func (rec recording) onSeparateHosts() recording {
	rec = rec.clone()
	for _, f := range rec.client {
		f[0].Clock = "another host"
	}
	return rec
}

func (rec recording) tryCheck(t *testing.T, opts twin.Options) (*twin.Report, error) {
	dir := t.TempDir()
	var paths []string
	for i, f := range slices.Concat(rec.node, rec.client) {
		var data []byte
		for j := range f {
			line, err := json.Marshal(&f[j])
			check(t, err)
			data = append(append(data, line...), '\n')
		}
		paths = append(paths, filepath.Join(dir, fmt.Sprint(i, ".jsonl")))
		check(t, os.WriteFile(paths[i], data, 0o600))
	}
	return twin.Check(paths, opts)
}

// want checks the recording, and fails unless the verdict is the given one.
func (rec recording) want(t *testing.T, verdict twin.Verdict, opts twin.Options) *twin.Report {
	t.Helper()
	r, err := rec.tryCheck(t, opts)
	check(t, err)
	if r.Verdict != verdict {
		var text strings.Builder
		check(t, r.WriteText(&text))
		t.Fatalf("want %s, got:\n%s", verdict, &text)
	}
	return r
}

// find returns the first event of a file that matches, or nil.
func (f file) find(matches func(*trace.Event) bool) *trace.Event {
	for i := range f {
		if matches(&f[i]) {
			return &f[i]
		}
	}
	return nil
}

func ofKind(kind trace.Kind) func(*trace.Event) bool {
	return func(e *trace.Event) bool { return e.Kind == kind }
}
