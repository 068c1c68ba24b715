package raftio

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// imageFSM is a recordingFSM with the snapshots of testDir.
type imageFSM struct{ recordingFSM }

func (f *imageFSM) Restore(io.ReadCloser) error         { return nil }
func (f *imageFSM) Snapshot() (raft.FSMSnapshot, error) { return f, nil }
func (f *imageFSM) Release()                            {}
func (f *imageFSM) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write([]byte("state")); err != nil {
		return err
	}
	return sink.Close()
}

// history runs a node through appends, rotations, elections, snapshots and compactions. It returns
// the directory's files after each step, and the last index at each.
func (d *testDir) history() (states []map[string]string, last []uint64) {
	d.start(2)
	for step := range uint64(12) {
		term, end := 2+step/5, 25*(step+1)
		d.must(d.Stable.SetUint64([]byte(currentTermKey), term))
		d.append(end-24, end, term)
		if step%4 == 3 {
			d.snapshot(end-5, term)
			first, err := d.Logs.FirstIndex()
			d.must(err)
			d.must(d.Logs.DeleteRange(first, end-40))
		}
		states, last = append(states, d.files()), append(last, end)
	}
	return states, last
}

// liveCopy builds a copy in which each file, and each part of the log's files, is from one of the
// states.
func (d *testDir) liveCopy(t *testing.T, rng *rand.Rand, states []map[string]string) *testDir {
	c, names := &testDir{t: t, dir: t.TempDir(), kind: d.kind}, map[string]string{}
	for _, state := range states {
		maps.Copy(names, state)
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		at := rng.IntN(len(states))
		data := []byte(states[at][name])
		if len(data) == 0 {
			continue
		}
		split := 512 * rng.IntN(len(data)/512+1)
		later := states[at+rng.IntN(len(states)-at)][name]
		if (name == boltFile || filepath.Ext(name) == segmentSuffix) && len(later) >= len(data) {
			data = append(data[:split], later[split:]...)
		}
		c.must(os.MkdirAll(filepath.Dir(c.path(name)), 0o700))
		c.write(name, data)
	}
	return c
}

// TestSalvageLiveCopies: a copy of a running node's directory was refused as damaged.
func TestSalvageLiveCopies(t *testing.T) {
	eachStore(t, func(t *testing.T, d *testDir) {
		states, last := d.history()
		log, repaired := hclog.NewNullLogger(), 0
		for seed := range uint64(40) {
			rng := rand.New(rand.NewPCG(seed, 0))
			first := rng.IntN(len(states) - 2)
			c, fsm := d.liveCopy(t, rng, states[first:first+3]), &imageFSM{}
			before := c.files()
			end, err := Salvage(c.dir, fsm, log)
			// A copy may lack both the snapshot and the start of the log, which bbolt also rewrites.
			compacted := first%4 != 0
			if err != nil && (compacted || d.kind == Bolt) && !c.hasSnapshot() {
				continue
			}
			if err != nil || !maps.Equal(before, c.files()) {
				t.Fatalf("seed %d: got %v, or the directory has changed", seed, err)
			}
			for i, data := range fsm.applied {
				if want := testData(end.Index - uint64(len(fsm.applied)-1-i)); !bytes.Equal(data, want) {
					t.Fatalf("seed %d: applied %q, want %q", seed, data, want)
				}
			}
			if d.kind == WAL && !compacted && end.Index < last[first]-25 {
				t.Errorf("seed %d: the log ends at %d, want about %d", seed, end.Index, last[first])
			}
			if len(end.Warnings) == 0 || seed%4 != 0 {
				continue
			}
			repaired++
			c.must(Repair(c.dir, &imageFSM{}, log))
			after, err := Salvage(c.dir, &imageFSM{}, log)
			if err != nil || after.Stored != end.Stored || after.Term != end.Term || after.Warnings != nil {
				t.Fatalf("seed %d: got %+v, %v after a repair, want %+v", seed, after, err, end)
			}
			c.must(VerifyStopped(c.dir, d.kind, log))
		}
		if repaired == 0 {
			t.Error("no copy was inconsistent")
		}
	})
}

// TestSalvageIgnoresOverwrittenEntries: Raft had replaced uncommitted entries with entries of a
// lower term, and the salvage took the old ones from a freed page or an earlier segment.
func TestSalvageIgnoresOverwrittenEntries(t *testing.T) {
	eachStore(t, func(t *testing.T, d *testDir) {
		d.start(2)
		d.must(d.Stable.SetUint64([]byte(currentTermKey), 5))
		d.append(1, 10, 2)
		d.append(11, 200, 4)
		d.must(d.Logs.DeleteRange(11, 200))
		var batch []*raft.Log // one small transaction reuses few of the freed pages
		for i := uint64(11); i <= 150; i++ {
			batch = append(batch, &raft.Log{Index: i, Term: 3})
		}
		d.must(d.Logs.StoreLogs(batch))
		s := &salvage{verifier: &verifier{dir: d.dir, fsm: &imageFSM{}}, entries: map[uint64]*raft.Log{}}
		d.must(s.replay(hclog.NewNullLogger()))
		if s.end.Index != 150 || s.end.Term != 3 {
			t.Errorf("the log ends with entry %d of term %d, want 150 of 3", s.end.Index, s.end.Term)
		}
		if report := strings.Join(s.warnings, "\n"); !strings.Contains(report, "conflicting versions") {
			t.Errorf("got the warnings %q", report)
		}
	})
}

func (d *testDir) hasSnapshot() bool {
	metas, err := filepath.Glob(d.path(filepath.Join(snapshotsDir, "*", snapshotMeta)))
	d.must(err)
	return slices.ContainsFunc(metas, func(meta string) bool {
		_, err := os.Stat(filepath.Join(filepath.Dir(meta), snapshotState))
		return err == nil
	})
}

// TestSalvageReportsDamage: every fault is refused or reported with the entries that it costs, and
// a flipped bit in the middle of the log or in a snapshot is refused.
func TestSalvageReportsDamage(t *testing.T) {
	eachStore(t, func(t *testing.T, intact *testDir) {
		intact.fill()
		for _, f := range slices.Concat(boltFaults(), walFaults(), snapshotFaults()) {
			if f.kind != "" && f.kind != intact.kind {
				continue
			}
			d := intact.clone(t)
			name := f.damage(d)
			end, err := Salvage(d.dir, &imageFSM{}, hclog.NewNullLogger())
			report := strings.Join(end.Warnings, "\n")
			lost := fmt.Sprintf(" %d ", end.Index+1)
			switch {
			case err != nil:
				wantDamage(t, f.name, err, d.path(name))
			case strings.HasPrefix(f.name, "bit in an") || strings.HasPrefix(f.name, "bit in the snap"):
				t.Errorf("%s was accepted: %s", f.name, report)
			case !strings.Contains(report, name), end.Index < filledTo && !strings.Contains(report, lost):
				t.Errorf("%s: the log ends at %d, and the report is %q", f.name, end.Index, report)
			}
		}
	})
}
