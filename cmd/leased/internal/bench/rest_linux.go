package bench

import (
	"syscall"
	"time"
)

// rest sleeps for a short while, as exactly as the kernel does: a timer of the Go runtime may be
// a millisecond late, which would be most of what is measured. A signal may end it early.
func rest(d time.Duration) {
	ts := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&ts, nil)
}
