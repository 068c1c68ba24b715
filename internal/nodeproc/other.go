//go:build !linux

package nodeproc

import (
	"context"
	"net"
	"time"
)

// reserveTCP finds a free port, and cannot hold it: see Port.
func reserveTCP(ctx context.Context) (Port, error) {
	lis, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return Port{}, err
	}
	return Port{lis.Addr().String(), func() error { return nil }}, lis.Close()
}

func cpuTime(int) (used time.Duration, known bool) { return 0, false }
