package hostclock

import "golang.org/x/sys/unix"

const (
	awakeClock = unix.CLOCK_UPTIME_RAW
	bootClock  = unix.CLOCK_MONOTONIC_RAW
)

func bootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid") // the ID is optional
	return id
}
