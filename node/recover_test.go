package node

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// startOnDisks starts three voters with data directories, in virtual time, and leases 30 credits.
func startOnDisks(t *testing.T, store string) (c *virtualCluster, dir func(id string) string) {
	t.Helper()
	root := t.TempDir()
	dir = func(id string) string { return filepath.Join(root, id) }
	c = startFounders(t, 3, NewDirectory(), func(cfg *Config) {
		cfg.Stores, cfg.DataDir, cfg.LogStore = nil, dir(cfg.ID), store
	})
	c.voters("n1", "n2", "n3")
	propose(t, c.leader(""), openHolder(t, c.leader(""), 100).ask(30))
	pass(2 * lookEvery) // the nodes store the cluster's id
	c.converged()
	return c, dir
}

// readTree returns the contents of the files in a directory, by path.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func mustRecover(t *testing.T, dir string) RecoverResult {
	t.Helper()
	result, err := Recover(dir, RecoverOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// TestRecoverAfterCrashes interrupts a recovery after each of its steps in turn. The node must not
// start meanwhile, and the repetitions must not make another cluster, which clients would reject.
func TestRecoverAfterCrashes(t *testing.T) {
	for _, store := range logStores {
		synctest.Test(t, func(t *testing.T) {
			c, dir := startOnDisks(t, store)
			old, cfg := c.nodes["n1"].Status().ClusterID, c.nodes["n1"].cfg
			for _, id := range []string{"n1", "n2", "n3"} {
				c.kill(id)
			}
			for done := 1; ; done++ {
				r, err := prepareRecovery(dir("n1"), RecoverOptions{})
				if err != nil {
					t.Fatalf("%s, before step %d: %v", store, done, err)
				}
				if done == len(r.steps(nil)) {
					break
				}
				if err := r.write(done); err != nil {
					t.Fatal(err)
				}
				if _, err := Start(t.Context(), cfg); !errors.Is(err, ErrRecoveryIncomplete) {
					t.Fatalf("%s: a start after step %d: got %v", store, done, err)
				}
			}
			result := mustRecover(t, dir("n1"))
			st := c.start("n1").Status()
			if result.OldCluster != old || st.ClusterBefore != old || st.ClusterID != result.Cluster {
				t.Errorf("%s: got %+v and %+v, want a successor of %s", store, result, st, old)
			}
			c.voters("n1")
			c.join("n4")
			c.voters("n1", "n4")
			c.converged()
			if got := used(t, c.leader("")); got != 30 {
				t.Errorf("%s: used: got %d, want 30", store, got)
			}
		})
	}
}

// TestRecoverChangesNothing covers a dry run, and the directories that Recover refuses.
func TestRecoverChangesNothing(t *testing.T) { eachLogStore(t, testRecoverChangesNothing) }

func testRecoverChangesNothing(t *testing.T, store string) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, store)
		check := func(dir string, opts RecoverOptions, want string) {
			t.Helper()
			before := readTree(t, dir)
			_, err := Recover(dir, opts)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			if !maps.Equal(before, readTree(t, dir)) {
				t.Errorf("%q: the directory has changed", want)
			}
		}
		check(dir("n1"), RecoverOptions{}, "stop the node first")
		for _, id := range []string{"n1", "n2", "n3"} {
			c.kill(id)
		}
		c.join("n4")
		c.kill("n4")
		if err := os.Truncate(filepath.Join(dir("n2"), "raft.db"), 0); err != nil {
			t.Fatal(err)
		}
		check(dir("n1"), RecoverOptions{DryRun: true}, "")
		check(dir("n2"), RecoverOptions{}, "raft.db")
		check(dir("n4"), RecoverOptions{}, "has no data of a cluster")
		check(t.TempDir(), RecoverOptions{}, "holds no node's data")
	})
}

// TestRecoverIgnoresStaleEntries: a deposed leader had installed a snapshot, and crashed before it
// discarded its own uncommitted entries. Recover took them for the end of the log, and refused the
// directory.
func TestRecoverIgnoresStaleEntries(t *testing.T) {
	for _, store := range logStores {
		synctest.Test(t, func(t *testing.T) {
			c, dir := startOnDisks(t, store)
			if err := c.nodes["n1"].raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			for _, id := range []string{"n1", "n2", "n3"} {
				c.kill(id)
			}
			snapshot := appendStaleEntries(t, dir("n1"))
			result := mustRecover(t, dir("n1"))
			if result.LastIndex != snapshot.Index || result.LastTerm != snapshot.Term {
				t.Errorf("%s: got %+v, want the end of snapshot %s", store, result, snapshot.ID)
			}
			if got := c.start("n1").Status().ClusterID; got != result.Cluster {
				t.Errorf("%s: got cluster %s, want %s", store, got, result.Cluster)
			}
			if got := used(t, c.leader("")); got != 30 {
				t.Errorf("%s: used: got %d, want 30", store, got)
			}
		})
	}
}

// appendStaleEntries replaces the log after the newest snapshot by entries of an earlier term.
func appendStaleEntries(t *testing.T, dir string) *raft.SnapshotMeta {
	t.Helper()
	stores, err := raftio.OpenStores(dir, "", hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := stores.Snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	entries := make([]*raft.Log, 10)
	for i := range entries {
		entries[i] = &raft.Log{
			Index: list[0].Index + 1 + uint64(i), Term: list[0].Term - 1, Type: raft.LogNoop,
		}
	}
	err = errors.Join(stores.DeleteLog(), stores.Logs.StoreLogs(entries), stores.Close())
	if err != nil {
		t.Fatal(err)
	}
	return list[0]
}

// TestRecoverFromNewcomer: a node that had received only the snapshot of an earlier recovery was
// reported as recovered, though it was not in that snapshot's configuration and could never lead.
func TestRecoverFromNewcomer(t *testing.T) { eachLogStore(t, testRecoverFromNewcomer) }

func testRecoverFromNewcomer(t *testing.T, store string) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, store)
		for _, id := range []string{"n1", "n2", "n3"} {
			c.kill(id)
		}
		first := mustRecover(t, dir("n1"))
		err := errors.Join(os.CopyFS(dir("n4"), os.DirFS(dir("n1"))),
			writeDurably(filepath.Join(dir("n4"), idFile), "n4"))
		if err != nil {
			t.Fatal(err)
		}
		if got := mustRecover(t, dir("n4")); got.Repeated || got.OldCluster != first.Cluster {
			t.Fatalf("got %+v, want a successor of %s", got, first.Cluster)
		}
		c.join("n4")
		c.voters("n4")
		if got := used(t, c.leader("")); got != 30 {
			t.Errorf("used: got %d, want 30", got)
		}
	})
}

// TestRecoverFromLiveCopy: a copy whose log was older than its other files was refused. It must
// still not start as the voter that it was.
func TestRecoverFromLiveCopy(t *testing.T) { eachLogStore(t, testRecoverFromLiveCopy) }

func testRecoverFromLiveCopy(t *testing.T, store string) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, store)
		if err := os.CopyFS(dir("copy"), os.DirFS(dir("n1"))); err != nil {
			t.Fatal(err)
		}
		propose(t, c.leader(""), openHolder(t, c.leader(""), 100).ask(5))
		c.converged()
		cfg := c.nodes["n1"].cfg
		for _, id := range []string{"n1", "n2", "n3"} {
			c.kill(id)
		}
		const watermark = "log-state"
		err := os.Rename(filepath.Join(dir("n1"), watermark), filepath.Join(dir("copy"), watermark))
		err = errors.Join(err, os.RemoveAll(dir("n1")), os.Rename(dir("copy"), dir("n1")))
		if err != nil {
			t.Fatal(err)
		}
		wantError(t, "start", startError(t, cfg), "is damaged")
		r, err := prepareRecovery(dir("n1"), RecoverOptions{})
		if err != nil || !strings.Contains(strings.Join(r.result.Warnings, ""), "are missing") {
			t.Fatalf("got %+v, %v, want a warning about the missing entries", r, err)
		}
		if err := r.write(0); err != nil { // it is interrupted after the repair
			t.Fatal(err)
		}
		wantError(t, "start after the repair", startError(t, cfg), ErrRecoveryIncomplete.Error())
		if got := mustRecover(t, dir("n1")); got.LastIndex != r.result.LastIndex {
			t.Errorf("got %+v, want the last index %d", got, r.result.LastIndex)
		}
		c.start("n1")
		if got := used(t, c.leader("")); got != 30 {
			t.Errorf("used: got %d, want 30", got)
		}
	})
}

func TestRecoveryKeepsTheAgeOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, LogStoreWAL)
		for _, id := range []string{"n1", "n2", "n3"} {
			c.kill(id)
		}
		before := mustRecover(t, dir("n1"))
		cfg := Config{DataDir: dir("n1")}.withClocks()
		if cfg.ClockID == "" { // no age survives a restart on this system
			return
		}
		pass(time.Hour)
		d, err := openDataDir(cfg, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.close() }()
		a, err := d.trackLogAge(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if age, partial := a.age(before.LastTerm); partial || age < 50*time.Minute {
			t.Errorf("got the age %s, partial %t, want about an hour", age, partial)
		}
	})
}
