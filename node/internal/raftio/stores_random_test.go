package raftio

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/test/testseed"
)

// TestNoFalseAlarms uses the stores as Raft does, with rollbacks to an earlier release. After each
// step it verifies a copy of the open directory, which is what a killed process leaves.
func TestNoFalseAlarms(t *testing.T) {
	const steps = 50
	eachStore(t, func(t *testing.T, d *testDir) {
		seed := testseed.Get(t)
		rng := rand.New(rand.NewPCG(seed, 0))
		var snapshot, last uint64
		term := uint64(1)
		d.start(term)
		compact := func(through uint64) {
			first, err := d.Logs.FirstIndex()
			d.must(err)
			if first > 0 && first <= through {
				d.must(d.Logs.DeleteRange(first, through))
			}
		}
		for step := range steps {
			switch op := rng.IntN(10); {
			case op == 0 && last > snapshot: // a new leader overwrites the tail
				term++
				d.must(d.Stable.SetUint64([]byte(currentTermKey), term))
				kept := snapshot + rng.Uint64N(last-snapshot)
				d.must(d.Logs.DeleteRange(kept+1, last))
				last = kept
			case op == 1 && last > snapshot: // a local snapshot
				snapshot += 1 + rng.Uint64N(last-snapshot)
				d.snapshot(snapshot, term)
				compact(snapshot - rng.Uint64N(min(snapshot, 5)))
			case op == 2: // a snapshot from the leader
				snapshot = last + 1 + rng.Uint64N(100)
				d.snapshot(snapshot, term)
				if last = snapshot; d.kind == WAL || rng.IntN(2) == 0 {
					compact(snapshot)
				}
			case op == 3:
				d.stop()
				d.oldRelease = rng.IntN(2) == 0
				d.start(term)
			default:
				batch := make([]*raft.Log, 1+rng.IntN(30))
				for i := range batch {
					last++
					data := make([]byte, rng.IntN(1<<rng.IntN(15))) // some span several pages
					batch[i] = &raft.Log{Index: last, Term: term, Data: data}
				}
				d.must(d.Logs.StoreLogs(batch))
			}
			if d.kind == WAL { // waits for a rotation, during which the copy would be inconsistent
				d.must(d.Logs.DeleteRange(0, 0))
			}
			clone := d.clone(t)
			v := &verifier{dir: clone.dir, kind: d.kind}
			err := v.run(hclog.NewNullLogger())
			if got := max(v.found.LastIndex, v.found.Snapshot.Index); err != nil || got != last {
				t.Fatalf("seed %d, step %d: got entry %d, %v, want entry %d", seed, step, got, err, last)
			}
			d.must(os.RemoveAll(clone.dir))
		}
	})
}
