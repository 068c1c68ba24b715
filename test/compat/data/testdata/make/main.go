// Make writes the fixtures beside it. make.sh builds and runs it in a checkout of the new release,
// whose packages it uses. It does not build against earlier releases.
package main

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/node"
)

// binary is the release's command, which make.sh has built.
const binary = "bin/leased"

// pastDays is how long before the present a cluster begins: see usePastDays.
const pastDays = 3

func main() {
	out := os.Args[1]
	for _, c := range []struct {
		name      string
		stores    []string // of the log of each node
		snapshots bool
	}{
		{"boltdb", []string{node.LogStoreBolt}, false},
		{"boltdb-snapshot", []string{node.LogStoreBolt}, true},
		{"wal", []string{node.LogStoreWAL}, false},
		{"wal-snapshot", []string{node.LogStoreWAL}, true},
		{"three", []string{node.LogStoreBolt, node.LogStoreBolt, node.LogStoreWAL}, true},
	} {
		if err := write(out, c.name, c.stores, c.snapshots); err != nil {
			fmt.Fprintf(os.Stderr, "make: %s: %v\n", c.name, err)
			os.Exit(1)
		}
	}
	for name, err := range map[string]error{
		"serve":        serve(filepath.Join(out, "serve")),
		"trace":        record(filepath.Join(out, "trace")),
		"budget files": parse(out),
		"restore":      writeRestoredBackup(out),
		"agent":        writeAgent(filepath.Join(out, "agent")),
	} {
		if err != nil {
			fmt.Fprintf(os.Stderr, "make: %s: %v\n", name, err)
			os.Exit(1)
		}
	}
}

// clocks are those of the machine until they are stopped: what is read from a cluster after that
// is as of one instant.
type clocks struct {
	began   time.Time
	behind  time.Duration // how far the wall clock is behind began at first
	skipped atomic.Int64  // nanoseconds by which both clocks were moved forward
	stopped atomic.Int64  // the reading of since; 0: they run
}

func (c *clocks) since() time.Duration {
	if at := c.stopped.Load(); at != 0 {
		return time.Duration(at)
	}
	return time.Since(c.began) + time.Duration(c.skipped.Load())
}

func (c *clocks) wall() time.Time { return c.began.Add(c.since() - c.behind) }

// expected is what a later version is to find, as of the instant at which the clocks stopped.
type expected struct {
	Wall     time.Time            `json:"wall"`
	Index    uint64               `json:"index"`
	Digest   string               `json:"digest"`
	Hash     string               `json:"hash"` // of the whole state
	Sessions uint64               `json:"sessions"`
	Last     admin.Serials        `json:"last"`
	Leases   []outstanding        `json:"leases"`
	Budgets  []admin.BudgetStatus `json:"budgets"`
	Accounts []account            `json:"accounts"`
	Version7 *version7State       `json:"version7,omitempty"`
	Version8 *version8State       `json:"version8,omitempty"`
	Version9 *version9State       `json:"version9,omitempty"`
}

// outstanding is a lease that a session holds.
type outstanding struct {
	Session uint64 `json:"session"`
	Lease   uint64 `json:"lease"`
	Window  int64  `json:"window"`
	Amount  int64  `json:"amount"`
	Token   string `json:"token,omitempty"` // of the session's owner
}

// account is what a budget says of the account that labels name.
type account struct {
	Labels map[string]string  `json:"labels"`
	Status admin.BudgetStatus `json:"status"`
}

// write has a cluster do its work, stops it as a crash would, and leaves its data in out/name.
func write(out, name string, stores []string, snapshots bool) error {
	ctx := context.Background()
	clock := &clocks{began: time.Now(), behind: pastDays * 24 * time.Hour}
	dir := filepath.Join(out, name)
	nodes, err := start(dir, "", clock, stores, snapshots)
	if err != nil {
		return err
	}
	if err := usePastDays(ctx, nodes[0].APIAddr(), clock); err != nil {
		return err
	}
	c, err := connect(nodes[0].APIAddr())
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	var want expected
	if want.Leases, err = lease(ctx, c, nodes[0].APIAddr()); err != nil {
		return err
	}
	return want.finish(dir, clock, nodes, stores, c)
}

// finish stops the clocks, reads the state, kills the nodes, and packs their data.
func (want *expected) finish(
	dir string, clock *clocks, nodes []*node.Node, stores []string, c *client.Client,
) error {
	ctx, out, name := context.Background(), filepath.Dir(dir), filepath.Base(dir)
	clock.stopped.Store(int64(clock.since()))
	want.Wall = clock.wall()
	if err := want.read(ctx, c, nodes[0].APIAddr()); err != nil {
		return err
	}
	if name == "boltdb" {
		b, err := c.Admin().Backup(ctx)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(out, "backup.json"), b.Encode(), 0o666); err != nil {
			return err
		}
	}
	for _, n := range nodes { // a follower hears of the last commit with the next heartbeat
		for n.Status().Applied < want.Index {
			time.Sleep(10 * time.Millisecond)
		}
	}
	for _, n := range nodes {
		n.Kill()
	}
	for i, store := range stores {
		index, digest, hash, err := replay(filepath.Join(dir, fmt.Sprintf("n%d", i+1)), store)
		if err != nil {
			return err
		}
		if index != want.Index || digest != want.Digest || i > 0 && hash != want.Hash {
			return fmt.Errorf("replayed to %d %s %s, want %+v", index, digest, hash, want)
		}
		want.Hash = hash
	}
	if err := want.Version9.settleCopy(dir, clock, stores); err != nil {
		return err
	}
	data, err := json.MarshalIndent(want, "", " ")
	if err != nil {
		return err
	}
	return pack(dir, "expected.json", data)
}

// pack makes an archive of a directory, with one more file, in its place.
func pack(dir, name string, data []byte) error {
	if err := os.WriteFile(filepath.Join(dir, name), data, 0o666); err != nil {
		return err
	}
	file, err := os.Create(dir + ".tar.zst")
	if err != nil {
		return err
	}
	defer file.Close()
	compressor, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	archive := tar.NewWriter(compressor)
	if err := archive.AddFS(os.DirFS(dir)); err != nil {
		return err
	}
	return errors.Join(archive.Close(), compressor.Close(), os.RemoveAll(dir))
}

// start runs nodes that find each other in memory, so that no data has a port in it.
func start(
	dir, traces string, c *clocks, stores []string, snapshots bool,
) (nodes []*node.Node, err error) {
	directory := node.NewDirectory()
	var networks []*raft.InmemTransport
	for i := range stores {
		_, network := raft.NewInmemTransport(raft.ServerAddress(fmt.Sprintf("n%d", i+1)))
		for _, other := range networks {
			other.Connect(network.LocalAddr(), network)
			network.Connect(other.LocalAddr(), other)
		}
		networks = append(networks, network)
	}
	for i, store := range stores {
		config := node.DefaultConfig()
		config.ID = string(networks[i].LocalAddr())
		config.DataDir = filepath.Join(dir, config.ID)
		config.LogStore = store
		config.ListenAPI = "127.0.0.1:0"
		config.BootstrapExpect = len(stores)
		config.Logger = slog.New(slog.DiscardHandler)
		config.Clock, config.Wall = c.since, c.wall
		config.TraceDir, config.Run = traces, "fixture"
		config.Seams.RaftTransport, config.Seams.Directory = networks[i], directory
		if snapshots {
			// The last snapshot of n1 is near the end of the log, that of n2 is between the two
			// rounds of work, and n3 has none.
			config.SnapshotThreshold = []uint64{100, 1_300, 1 << 20}[i]
			config.SnapshotInterval, config.TrailingLogs = 20*time.Millisecond, node.MinTrailingLogs
		}
		config.AccountMemory = 256 << 20
		n, err := node.Start(context.Background(), config)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	for !slices.ContainsFunc(nodes, (*node.Node).IsLeader) {
		time.Sleep(10 * time.Millisecond)
	}
	return nodes, nil
}

// read asks for everything that the cluster says of itself. The entry before it has the stamp of
// the clocks, so that a leader that starts from the log is at the same instant.
func (e *expected) read(ctx context.Context, c *client.Client, address string) error {
	last := admin.LimitSetting{Key: "last", Metric: "calls", Amount: 7}
	if _, err := c.Admin().SetLimit(ctx, "users", last); err != nil {
		return err
	}
	for _, a := range accounts {
		status, err := c.Admin().GetBudgetOf(ctx, a.budget, a.labels)
		if err != nil {
			return fmt.Errorf("%s %v: %w", a.budget, a.labels, err)
		}
		e.Accounts = append(e.Accounts, account{Labels: a.labels, Status: status})
	}
	var err error
	if e.Budgets, err = c.Admin().Budgets(ctx); err != nil {
		return err
	}
	if e.Version7, err = readVersion7(ctx, c); err != nil {
		return err
	}
	if e.Version8, err = readVersion8(ctx, c); err != nil {
		return err
	}
	if e.Version9, err = readVersion9(ctx, c); err != nil {
		return err
	}
	b, err := c.Admin().Backup(ctx)
	if err != nil {
		return err
	}
	status, err := c.Admin().Status(ctx, address)
	e.Last, e.Index, e.Digest, e.Sessions = b.Last, b.AppliedIndex, b.Digest, status.Sessions
	return err
}
