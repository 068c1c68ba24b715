//go:build !linux

package trace

import "github.com/leased-io/leased/trace/hostclock"

// SystemClock returns a monotonic clock of this process, which counts suspends wherever a node's
// clock does. Its name is unique, so it is not compared with another process's.
func SystemClock() Clock {
	host := hostclock.New()
	return Clock{Name: processName(), Now: func() int64 { return 1 + int64(host.Now()) }}
}
