//go:build !linux

package daemon

import (
	"syscall"
	"time"
)

// setPeerTimeout leaves the system's retransmission timeout in place.
func setPeerTimeout(syscall.Conn, time.Duration) error { return nil }
