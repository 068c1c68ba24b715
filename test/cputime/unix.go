//go:build unix

// Package cputime tells how much time of the processors a process has had. Unlike that of the
// clock, it does not depend on what else runs on the machine.
package cputime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Used is what this process has had of all cores; 0 where the system does not tell.
func Used() time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
