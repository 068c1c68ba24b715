package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/nodeproc"
)

const (
	// nodeCount is how many nodes are started: one of them may be killed.
	nodeCount = 3
	// electTimeout bounds each wait for a leader. The first election takes about two seconds.
	electTimeout = 20 * time.Second
	// stopTimeout bounds each step of the stop at the end.
	stopTimeout = 10 * time.Second
)

// nodes are a cluster's processes on loopback, with their logs on the disk.
type nodes struct {
	dataDir string
	each    []*nodeproc.Process
	// endpoints are the nodes' API addresses, a killed one's too: clients must cope with it.
	endpoints []string
	killed    *nodeproc.Process
}

func nodeID(i int) string { return fmt.Sprint("n", i+1) }

// startNodes starts a cluster and waits until each node knows the leader. What it started before an
// error is killed. With a directory the nodes are traced into it.
func startNodes(ctx context.Context, argv []string, traceDir, run string) (*nodes, error) {
	command := slices.Concat(argv, []string{"--log-level", "warn"})
	if traceDir != "" {
		command = append(command, "--trace-dir", traceDir, "--trace-run", run)
	}
	dataDir, err := os.MkdirTemp("", "leased-bench-data-")
	if err != nil {
		return nil, err
	}
	c := &nodes{dataDir: dataDir}
	if err := c.start(ctx, command); err != nil {
		for _, p := range c.each {
			p.Kill()
		}
		return nil, errors.Join(err, os.RemoveAll(dataDir))
	}
	return c, nil
}

func (c *nodes) start(ctx context.Context, command []string) (err error) {
	seed, err := nodeproc.Reserve(ctx) // the first node's gossip port, which the others join
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, seed.Release()) }()
	for i := range nodeCount {
		dataDir := filepath.Join(c.dataDir, nodeID(i))
		cfg := nodeproc.Config{
			Command: command, ID: nodeID(i), DataDir: dataDir, LogFile: dataDir + ".log",
			API: "127.0.0.1:0", Raft: "127.0.0.1:0", Gossip: seed.Address, BootstrapExpect: nodeCount,
			OwnGroup: true, // an interrupt at the terminal is for the bench alone
		}
		if i > 0 {
			cfg.Gossip, cfg.Join = "127.0.0.1:0", []string{seed.Address}
		}
		p, err := nodeproc.Start(cfg)
		if err != nil {
			return err
		}
		c.each = append(c.each, p)
	}
	ctx, cancel := context.WithTimeout(ctx, electTimeout)
	defer cancel()
	for _, p := range c.each {
		api, err := p.WaitReady(ctx)
		if err != nil {
			return err
		}
		c.endpoints = append(c.endpoints, api)
	}
	return nil
}

// cpu returns the CPU time of all nodes so far, including a killed one; false: this system does not
// report it.
func (c *nodes) cpu() (sum time.Duration, known bool) {
	for _, p := range c.each {
		used, known := p.CPUTime()
		if !known {
			return 0, false
		}
		sum += used
	}
	return sum, true
}

// kill kills the node of an id, and reports whether there is one.
func (c *nodes) kill(id string) bool {
	for i, p := range c.each {
		if nodeID(i) == id {
			p.Kill()
			c.killed = p
			return true
		}
	}
	return false
}

// stop ends the nodes, one after the other, and removes their data.
func (c *nodes) stop() error {
	var errs []error
	for _, p := range c.each {
		if p != c.killed {
			errs = append(errs, p.Stop())
		}
	}
	return errors.Join(append(errs, os.RemoveAll(c.dataDir))...)
}
