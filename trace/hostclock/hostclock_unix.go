//go:build linux || darwin

package hostclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// awake reads the clock that Go's monotonic clock is based on.
func awake() time.Duration { return read(awakeClock) }

// sinceBoot reads the clock that also runs during a suspend.
func sinceBoot() time.Duration { return read(bootClock) }

func read(clock int32) time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(clock, &now) // every kernel that Go supports has both clocks
	return time.Duration(now.Nano())
}
