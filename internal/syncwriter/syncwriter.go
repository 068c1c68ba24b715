// Package syncwriter syncs a large file while it is written. A single sync at the end would keep
// the disk busy for seconds, and delay the log of a node that uses the same disk.
package syncwriter

import "io"

// interval is the number of bytes between two syncs. An SSD writes them in a few milliseconds.
const interval = 4 << 20

type writer struct {
	to       io.Writer
	sync     func() error
	unsynced int
}

// New returns a writer to w that calls sync after every few megabytes. The caller must still sync
// the end of the file.
func New(w io.Writer, sync func() error) io.Writer { return &writer{to: w, sync: sync} }

// Write writes b, and fails if a sync does.
func (w *writer) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	if w.unsynced += n; err != nil || w.unsynced < interval {
		return n, err
	}
	w.unsynced = 0
	return n, w.sync()
}
