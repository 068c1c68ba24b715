//go:build linux

package nodeproc

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// TestReservedPort: servers can listen on a reserved port one after another. In between it refuses
// connections, and it is still bound: a socket without SO_REUSEADDR cannot take it.
func TestReservedPort(t *testing.T) {
	port, err := Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer port.Release() //nolint:errcheck // the test is over
	for range 2 {
		lis, err := net.Listen("tcp", port.Address)
		if err != nil {
			t.Fatal(err)
		}
		_ = lis.Close()
		if _, err := net.Dial("tcp", port.Address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connect: got %v, want ECONNREFUSED", err)
		}
		exclusive := net.Dialer{LocalAddr: lis.Addr()}
		if _, err := exclusive.Dial("tcp", port.Address); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("bind: got %v, want EADDRINUSE", err)
		}
	}
}
