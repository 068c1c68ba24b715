package fsm

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

// TestCheckpointIsOfItsImage: a checkpoint that is written while later entries are applied has
// every account of its own entry, and nothing newer.
func TestCheckpointIsOfItsImage(t *testing.T) {
	for _, kind := range rateKinds {
		load := newDirectLoad(kind, 1_000_000)
		load.run(t, 3*loadBatchItems)
		index, events := load.Index(), load.Freeze().Checkpoint()
		done := make(chan []trace.Event)
		go func() {
			var all []trace.Event
			for e := range events {
				all = append(all, *e)
			}
			done <- all
		}()
		load.run(t, 3*loadBatchItems)
		all, keys := <-done, map[string]bool{}
		for _, e := range all {
			if e.Kind == trace.KindAccount {
				keys[e.Key] = true
			}
		}
		if all[0].Index != index || all[len(all)-1].Kind != trace.KindCheckpointEnd ||
			len(keys) != 3*loadBatchItems {
			t.Errorf("%s: got %d accounts at entry %d, want %d at %d and an end", kind, len(keys),
				all[0].Index, 3*loadBatchItems, index)
		}
		if !slices.ContainsFunc(all, func(e trace.Event) bool { return e.Kind == trace.KindLease }) {
			t.Errorf("%s: the unconfirmed charges of the last batch are missing", kind)
		}
	}
}

// TestCheckpointStatesWhatStillCounts: a trace that begins at a checkpoint must show the leases
// that are out, and the tombstones that keep new limits closed.
func TestCheckpointStatesWhatStillCounts(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, put("kept", hourly(10)), put("deleted", hourly(10)),
		Command{OpenSession: &OpenSession{Budget: "kept"}}, ask(1, 1, 1, 7),
		Command{DeleteBudget: &DeleteBudget{Name: "deleted"}})
	var leased, closedUntil int64
	for e := range r.a.Freeze().Checkpoint() {
		switch {
		case e.Kind == trace.KindLease && e.Session == 1:
			leased += e.Amount
		case e.Kind == trace.KindAccount && e.Budget == "deleted":
			closedUntil = e.Until
		}
	}
	if leased != 7 || closedUntil != int64(time.Hour) {
		t.Errorf("got %d leased credits and a tombstone until %v, want 7 and 1h", leased,
			time.Duration(closedUntil))
	}
}

// BenchmarkCheckpoint writes the checkpoint of a million accounts to a file. It reports how long
// entries wait, the time in the background beside that of encoding a snapshot, the file's size, and
// the memory that is allocated.
func BenchmarkCheckpoint(b *testing.B) {
	for _, kind := range rateKinds {
		b.Run(string(kind), func(b *testing.B) {
			load := newDirectLoad(kind, 10_000_000)
			load.run(b, 1_000_000)
			var paused, written, encoded time.Duration
			var size int64
			var before, after runtime.MemStats
			for b.Loop() {
				began := time.Now()
				image := load.Freeze()
				paused += time.Since(began)
				began = time.Now()
				if err := image.Write(io.Discard); err != nil {
					b.Fatal(err)
				}
				encoded += time.Since(began)
				runtime.ReadMemStats(&before)
				began = time.Now()
				size = writeCheckpoint(b, image)
				written += time.Since(began)
				runtime.ReadMemStats(&after)
			}
			n := float64(b.N)
			b.ReportMetric(float64(paused)/n, "pause-ns")
			b.ReportMetric(float64(written)/n, "checkpoint-ns")
			b.ReportMetric(float64(encoded)/n, "snapshot-ns")
			b.ReportMetric(float64(size)/1e6, "file-MB")
			b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/1e6, "allocated-MB")
		})
	}
}

func writeCheckpoint(b *testing.B, image *Image) (size int64) {
	path := filepath.Join(b.TempDir(), "n1.jsonl")
	w, err := trace.Create(path, trace.Event{Run: "run", Recorder: "n1", Role: trace.RoleNode},
		trace.SystemClock())
	if err != nil {
		b.Fatal(err)
	}
	w.Checkpoint(image.Checkpoint())
	if err := w.Close(); err != nil {
		b.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		b.Fatal(err)
	}
	return info.Size()
}
