package syncwriter

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
)

// The sync at the end of a large backup stalled the nodes on its disk, and requests failed.
func TestSyncsAfterEachInterval(t *testing.T) {
	var file bytes.Buffer
	var syncedAt []int
	w := New(&file, func() error {
		syncedAt = append(syncedAt, file.Len())
		return nil
	})
	for range 9 {
		if _, err := w.Write(make([]byte, interval/4)); err != nil {
			t.Fatal(err)
		}
	}
	if want := []int{interval, 2 * interval}; !slices.Equal(syncedAt, want) {
		t.Errorf("got syncs at %v, want %v", syncedAt, want)
	}
}

func TestFailedSyncFailsTheWrite(t *testing.T) {
	want := errors.New("disk failure")
	_, err := New(io.Discard, func() error { return want }).Write(make([]byte, interval))
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}
