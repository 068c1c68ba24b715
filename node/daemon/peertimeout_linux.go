package daemon

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setPeerTimeout sets TCP_USER_TIMEOUT on a listening socket, from which connections inherit it.
// TCP keep-alive does not apply while data is unacknowledged, and Linux retransmits for 15 minutes.
func setPeerTimeout(listener syscall.Conn, timeout time.Duration) error {
	raw, err := listener.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
			int(timeout.Milliseconds()))
	})
	return errors.Join(controlErr, err)
}
