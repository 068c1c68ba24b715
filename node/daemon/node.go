package daemon

import (
	"context"
	"net"
	"time"

	"github.com/leased-io/leased/node"
)

// StandaloneNode returns the configuration of an embedded node that is a cluster by itself.
func StandaloneNode(dataDir, listenAPI string) node.Config {
	n := node.DefaultConfig()
	n.DataDir, n.ListenAPI, n.ListenRaft, n.BootstrapExpect = dataDir, listenAPI, "127.0.0.1:0", 1
	host, _, _ := net.SplitHostPort(listenAPI) // the node reports a malformed address
	if host == "" || net.ParseIP(host).IsUnspecified() {
		n.AdvertiseHost = "127.0.0.1" // only this process uses the advertised address
	}
	return n
}

// startNode starts the embedded node, with its tracing and its SIGHUP handler.
func (d *Daemon) startNode(ctx context.Context) (err error) {
	if d.cfg.Node == nil {
		return nil
	}
	cfg := *d.cfg.Node
	cfg.Logger = d.cfg.Logger
	if d.cfg.Collector != "" {
		tp, err := newTracerProvider(ctx, d.cfg.Collector, cfg.ID, cfg.Version, cfg.Logger)
		if err != nil {
			return &Error{"--otlp-endpoint", err}
		}
		cfg.Tracing = tp
		d.onClose(func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalExportTimeout)
			defer cancel()
			_ = tp.Shutdown(ctx) // spans that the collector has not accepted by now are dropped
			return nil
		})
	}
	// The handler is installed first, so that a signal during a slow start is not fatal.
	var reloader *Reloader
	if d.cfg.ReloadOnSIGHUP {
		reloader = NewReloader()
		d.onClose(func(context.Context) error {
			reloader.Close()
			return nil
		})
	}
	if d.node, err = node.Start(ctx, cfg); err != nil {
		return &Error{"start node", err}
	}
	d.onClose(d.node.Stop) // which also returns the error of a node that has failed
	if reloader != nil {
		go reloader.Run(d.node.Done(), 0, func(bool) { d.node.ReloadCertificates() })
	}
	return nil
}

// WaitForLeader blocks until the embedded node knows a leader, and returns the leader's ID. It
// returns false if ctx is cancelled or the node stops first.
func (d *Daemon) WaitForLeader(ctx context.Context) (id string, ok bool) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if id, _ := d.node.Leader(); id != "" {
			return id, true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return "", false
		case <-d.node.Done():
			return "", false
		}
	}
}

// IsStandalone reports whether the embedded node is a cluster by itself, which needs no other node
// to become available.
func (d *Daemon) IsStandalone() bool { return d.node != nil && d.cfg.Node.BootstrapExpect == 1 }

// WaitForUpgrade blocks until the embedded node is at the highest cluster version that it permits.
// It also returns if ctx is cancelled or the node stops.
func (d *Daemon) WaitForUpgrade(ctx context.Context) {
	tick := time.NewTicker(pollInterval / 5)
	defer tick.Stop()
	for s := d.node.Status(); s.Leader == "" || s.Rules < s.MaxRules; s = d.node.Status() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		case <-d.node.Done():
			return
		}
	}
}
