package nodeproc

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// reserveTries bounds the search for a port that is free for both TCP and UDP.
const reserveTries = 10

// Port is a reserved loopback port. A server can listen on it, stop and listen again, and the
// kernel assigns it to nobody else meanwhile. Connections are refused while no server listens.
//
// Only Linux holds the reservation. On other systems the port was free when Reserve returned.
type Port struct {
	Address string // host:port
	// Release ends the reservation.
	Release func() error
}

// Reserve reserves a TCP port whose UDP port is free as well, which gossip needs.
func Reserve(ctx context.Context) (Port, error) {
	var inUse error
	for range reserveTries {
		port, err := reserveTCP(ctx)
		if err != nil {
			return Port{}, fmt.Errorf("reserve a port: %w", err)
		}
		udp, err := new(net.ListenConfig).ListenPacket(ctx, "udp", port.Address)
		if err == nil {
			return port, udp.Close()
		}
		inUse = errors.Join(err, port.Release())
	}
	return Port{}, fmt.Errorf("reserve a port: %w", inUse)
}
