package devcmd

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// maxProxyConnections bounds the connections of one proxy; further ones wait. Go clients switch
	// to the leader's own address after their first response.
	maxProxyConnections = 1024
	// probeTimeout bounds the search for the leader, to which a suspended node never responds.
	probeTimeout = 500 * time.Millisecond
	// acceptPause follows an error of Accept, such as a lack of file descriptors.
	acceptPause = 100 * time.Millisecond
)

// proxy forwards each connection of a listener to the target address of a running node. It returns
// when ctx is cancelled, after it has closed the listener and all connections.
func (c *cluster) proxy(ctx context.Context, listener net.Listener, target func(*node) string) {
	var connections sync.WaitGroup
	defer connections.Wait()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	slots := make(chan struct{}, maxProxyConnections) // blocks when full
	for ctx.Err() == nil {
		client, err := listener.Accept()
		if err != nil {
			sleep(ctx, acceptPause)
			continue
		}
		slots <- struct{}{}
		connections.Go(func() {
			defer func() { <-slots }()
			defer client.Close()
			for _, n := range c.candidates(ctx) {
				if server, err := new(net.Dialer).DialContext(ctx, "tcp", target(n)); err == nil {
					forward(ctx, client, server)
					return
				}
			}
		})
	}
}

// candidates returns the nodes in the order in which to try them: the leader, whose web UI is
// complete, then those that respond to a status request, and then all, which may be merely slow.
func (c *cluster) candidates(ctx context.Context) (nodes []*node) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	type result struct {
		node             *node
		responds, leader bool
	}
	results := make(chan result, len(c.nodes))
	for _, n := range c.nodes {
		probes.Go(func() {
			s, err := c.admin.Status(ctx, n.config.API)
			results <- result{n, err == nil, err == nil && s.Leader == s.Node}
		})
	}
	for range c.nodes {
		switch r := <-results; {
		case r.leader:
			return slices.Concat([]*node{r.node}, nodes, c.nodes)
		case r.responds:
			nodes = append(nodes, r.node)
		}
	}
	return append(nodes, c.nodes...)
}

// forward copies data in both directions until the server's side ends or ctx is cancelled, and
// closes both connections.
func forward(ctx context.Context, client, server net.Conn) {
	closeBoth := func() { _, _ = client.Close(), server.Close() }
	defer context.AfterFunc(ctx, closeBoth)()
	var upload sync.WaitGroup
	upload.Go(func() {
		_, _ = io.Copy(server, client) // the peers notice a broken connection themselves
		_ = server.(*net.TCPConn).CloseWrite()
	})
	_, _ = io.Copy(client, server)
	closeBoth()
	upload.Wait()
}
