package trace

import (
	"testing"
	"testing/synctest"
)

// A node replays its log at startup. The writer kept the buffers of that burst, up to twice the
// queue limit, for the rest of the process's life.
func TestBurstBuffersAreReleased(t *testing.T) {
	const burst, later = 20_000, 4
	for _, name := range []string{"n1.jsonl", "n1.jsonl.zst"} {
		synctest.Test(t, func(t *testing.T) {
			path, w := create(t, name)
			for i := range burst {
				w.Record(Event{Kind: KindGap, N: 1 + int64(i)*7919%104729})
			}
			for range later {
				w.Record(Event{Kind: KindGap, N: 1})
				if err := w.Flush(); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			// The two buffers alternate, so two drains show both.
			for range 2 {
				if held := max(cap(w.queue.lines), cap(w.file.frame)); held > keptBytes {
					t.Errorf("%s: a buffer holds %d bytes, want at most %d", name, held, keptBytes)
				}
				if err := w.Flush(); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			if events, _ := content(t, path); len(events) < burst+later {
				t.Errorf("%s: got %d events, want %d", name, len(events), burst+later)
			}
		})
	}
}
