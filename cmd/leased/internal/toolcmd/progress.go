package toolcmd

import (
	"io"
	"sync/atomic"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/spec/twin"
)

// showCheckProgress sets opts.Progress, and shows the progress of a long check until stop.
func showCheckProgress(w io.Writer, opts *twin.Options) (stop func()) {
	var read, total atomic.Int64
	opts.Progress = func(r, t int64) {
		total.Store(t)
		read.Store(r)
	}
	return display.ShowProgress(w, func() string {
		if read.Load() == 0 {
			return "checking: scanning the files"
		}
		return "checking: " + display.BytesRead(read.Load(), total.Load())
	})
}
