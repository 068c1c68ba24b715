package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// redialMax is the longest backoff between two attempts to connect, before 20 % of jitter. Service
// must resume within 3 s of a partition's end. At a round trip of 200 ms, a lost SYN takes 1 s of
// that, the handshakes 0.6 s, and replacing an expired session 0.8 s.
const redialMax = 400 * time.Millisecond

// watchReconnect calls Config.Reconnected when a connection that is down has become ready, so that
// the backoff of calls does not add to that of the connection. It does not block, and runs at most
// one goroutine for each connection.
func (c *Cluster) watchReconnect(cc *grpc.ClientConn) {
	if c.reconnected == nil || cc.GetState() == connectivity.Ready {
		return
	}
	if _, watched := c.reconnecting.LoadOrStore(cc, nil); watched {
		return
	}
	c.goUntilClosed(func() {
		state := cc.GetState()
		for ; state != connectivity.Ready && state != connectivity.Shutdown; state = cc.GetState() {
			cc.WaitForStateChange(context.Background(), state)
		}
		c.reconnecting.Delete(cc)
		if state == connectivity.Ready {
			c.reconnected()
		}
	})
}
