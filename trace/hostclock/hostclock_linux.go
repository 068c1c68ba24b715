package hostclock

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	awakeClock = unix.CLOCK_MONOTONIC
	bootClock  = unix.CLOCK_BOOTTIME
)

// bootID includes the offsets of the process's time namespace, which shift its clocks.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || len(id) == 0 {
		return ""
	}
	offsets, err := os.ReadFile("/proc/self/timens_offsets")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return strings.Join(strings.Fields(string(id)+" "+string(offsets)), " ")
}
