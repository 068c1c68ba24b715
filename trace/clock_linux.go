package trace

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// bootIDFile holds an identity of the running kernel, drawn anew at each boot.
	bootIDFile = "/proc/sys/kernel/random/boot_id"
	// offsetsFile says how far the clocks of a process are ahead of the host's. That is not zero in
	// some containers: see time_namespaces(7). An old kernel has no such file, and no such containers.
	offsetsFile = "/proc/self/timens_offsets"
)

// SystemClock returns the host's time since boot, which includes suspends, as a node's clock does.
// All processes of one boot share it, whatever their container shows them, and it is named after
// that boot. Where the boot has no identity, or it is not known how far a container's clock is
// ahead, the name is the process's own.
func SystemClock() Clock {
	name := processName()
	ahead, err := readAhead()
	if err != nil {
		return Clock{Name: name, Now: boottime}
	}
	if id, err := os.ReadFile(bootIDFile); err == nil && len(id) > 0 {
		// Releases up to 0.4.0 use the name "boot:ID" for CLOCK_MONOTONIC, which a suspend stops.
		name = "boottime:" + strings.TrimSpace(string(id))
	}
	return Clock{Name: name, Now: func() int64 { return boottime() - ahead }}
}

// readAhead returns how far this process's boot clock is ahead of the host's, in nanoseconds.
func readAhead() (int64, error) {
	offsets, err := os.ReadFile(offsetsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	// The file is about the processes that this one starts, which may live in another namespace.
	own, err := os.Readlink("/proc/self/ns/time")
	if err != nil {
		return 0, err
	}
	switch theirs, err := os.Readlink("/proc/self/ns/time_for_children"); {
	case err != nil:
		return 0, err
	case theirs != own:
		return 0, fmt.Errorf("trace: %s is about %s, not %s", offsetsFile, theirs, own)
	}
	return parseAhead(string(offsets))
}

// parseAhead finds the boot clock among lines of a clock, seconds and nanoseconds.
func parseAhead(offsets string) (int64, error) {
	for line := range strings.Lines(offsets) {
		var clock string
		var seconds, nanos int64
		if _, err := fmt.Sscan(line, &clock, &seconds, &nanos); err != nil {
			return 0, fmt.Errorf("trace: %s: %w", offsetsFile, err)
		}
		if clock == "boottime" || clock == fmt.Sprint(unix.CLOCK_BOOTTIME) { // as Linux 5.6 has it
			return seconds*1e9 + nanos, nil
		}
	}
	return 0, fmt.Errorf("trace: %s names no boot clock", offsetsFile)
}

// boottime reads CLOCK_BOOTTIME itself, not a difference of two Go times: only the absolute
// value means the same in every process.
func boottime() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic(fmt.Sprintf("trace: the kernel has no boot clock: %v", err))
	}
	return ts.Nano()
}
