package devcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/nodeproc"
)

const (
	// pollInterval is how often the start checks whether the cluster or the agent is ready.
	pollInterval = 20 * time.Millisecond
	// stopTimeout bounds the graceful shutdown of a node, which a suspended one never begins.
	stopTimeout = 5 * time.Second
)

// cluster is the node processes and their data.
type cluster struct {
	nodes        []*node
	admin        *admin.Client
	dir          string
	temporary    bool // close removes dir
	traced       bool
	ports        []nodeproc.Port // reserved until close, so that a restarted node gets them again
	restartDelay time.Duration

	mu     sync.Mutex
	events io.Writer // for the exits and restarts of nodes
}

// node is one member of the cluster.
type node struct {
	config nodeproc.Config
	ui     string
	// process is the latest one, or nil before the start. Only the node's supervisor uses it while
	// that runs.
	process *nodeproc.Process
}

func nodeID(index int) string { return fmt.Sprint("n", index+1) }

// storedNodes returns the size of the cluster in a data directory, or 0 if there is none.
func storedNodes(dir string) (count int) {
	for ; dir != ""; count++ {
		if info, err := os.Stat(filepath.Join(dir, nodeID(count))); err != nil || !info.IsDir() {
			break
		}
	}
	return count
}

// newCluster creates the directories and reserves the ports. The caller must close the cluster.
func newCluster(ctx context.Context, o *options, events io.Writer) (_ *cluster, err error) {
	c := &cluster{dir: o.dataDir, temporary: o.dataDir == "", traced: o.traceDir != "",
		restartDelay: o.restartDelay, events: events}
	if c.temporary {
		if c.dir, err = os.MkdirTemp("", "leased-dev-"); err != nil {
			return nil, fmt.Errorf("%w: choose a directory with --data-dir", err)
		}
	}
	for range o.nodes {
		if err := c.addNode(ctx, o); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	for _, n := range c.nodes {
		for _, peer := range c.nodes {
			if peer != n {
				n.config.Join = append(n.config.Join, peer.config.Gossip)
			}
		}
	}
	if c.admin, err = admin.New(c.endpoints()); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) addNode(ctx context.Context, o *options) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	id := nodeID(len(c.nodes))
	n := &node{config: nodeproc.Config{ID: id, BootstrapExpect: o.nodes,
		DataDir: filepath.Join(c.dir, id), LogFile: filepath.Join(c.dir, id+".log"),
		OwnGroup: true, ExitWithParent: true}}
	if err := os.MkdirAll(n.config.DataDir, 0o700); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	for _, address := range []*string{&n.config.API, &n.config.Raft, &n.config.Gossip, &n.ui} {
		port, err := nodeproc.Reserve(ctx)
		if err != nil {
			return err
		}
		c.ports = append(c.ports, port)
		*address = port.Address
	}
	// The empty --tls-dir overrides the environment, which may be set up for another cluster.
	n.config.Command = []string{program, "serve", "--http-listen", n.ui, "--tls-dir=",
		"--trace-dir=" + o.traceDir}
	c.nodes = append(c.nodes, n)
	return nil
}

// endpoints returns the nodes' own API addresses.
func (c *cluster) endpoints() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.config.API)
	}
	return addresses
}

// start starts the nodes, and waits until the cluster has all its features and survives a failure.
func (c *cluster) start(ctx context.Context) (err error) {
	for _, n := range c.nodes {
		if n.process, err = nodeproc.Start(n.config); err != nil {
			return err
		}
	}
	for {
		for _, n := range c.nodes {
			if n.process.Exited() {
				return errors.Join(fmt.Errorf("node %s exited during the start", n.config.ID),
					n.process.Stop())
			}
		}
		waiting := slices.IndexFunc(c.nodes, func(n *node) bool { return !c.hasJoined(ctx, n) })
		if waiting < 0 {
			return nil
		}
		if !sleep(ctx, pollInterval) {
			return fmt.Errorf("node %s did not join the cluster within %s: %w", nodeID(waiting),
				startTimeout, ctx.Err())
		}
	}
}

// hasJoined reports whether a node follows a leader, and is at its highest cluster version.
func (c *cluster) hasJoined(ctx context.Context, n *node) bool {
	s, err := c.admin.Status(ctx, n.config.API)
	return err == nil && s.Leader != "" && s.RulesVersion == s.MaxRulesVersion
}

// supervise reports and restarts the nodes that exit, until ctx is cancelled. The caller must wait
// for tasks before it closes the cluster.
func (c *cluster) supervise(ctx context.Context, tasks *sync.WaitGroup) {
	for _, n := range c.nodes {
		tasks.Go(func() {
			for c.restartAfterExit(ctx, n) {
				c.report("node %s was restarted: pid %d", n.config.ID, n.process.PID())
			}
		})
	}
}

// restartAfterExit waits until a node exits, and reports whether it has restarted it. A node that
// fails by itself stays down, so there is no crash loop.
func (c *cluster) restartAfterExit(ctx context.Context, n *node) bool {
	select {
	case <-n.process.Done():
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return false
	}
	state := n.process.Wait()
	exited := fmt.Sprintf("node %s (pid %d) exited (%s)", n.config.ID, n.process.PID(), state)
	switch {
	case state.ExitCode() > 0: // on Windows, this includes a killed process
		c.report("%s and stays down: see %s", exited, n.config.LogFile)
		return false
	case c.restartDelay == 0:
		c.report("%s and stays down", exited)
		return false
	}
	c.report("%s; restarting it in %s", exited, c.restartDelay)
	if !sleep(ctx, c.restartDelay) {
		return false
	}
	process, err := nodeproc.Start(n.config)
	if err != nil {
		c.report("node %s stays down: %v", n.config.ID, err)
		return false
	}
	n.process = process
	return true
}

// report prints an event. It ignores write errors, so a closed stdout does not stop the cluster.
func (c *cluster) report(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(c.events, "leased: "+format+"\n", args...)
}

// close stops the running nodes, releases the ports and removes temporary data.
func (c *cluster) close() error {
	var errs []error
	if c.admin != nil {
		c.admin.Close()
	}
	var stopping sync.WaitGroup
	for _, n := range c.nodes {
		if n.process == nil || n.process.Exited() {
			continue
		}
		stopping.Go(func() {
			if c.temporary && !c.traced { // nothing outlasts the node, so Ctrl-C need not wait
				n.process.Kill()
				return
			}
			defer time.AfterFunc(stopTimeout, n.process.Kill).Stop()
			_ = n.process.Stop() // a node's data and trace survive a crash
		})
	}
	stopping.Wait()
	for _, port := range c.ports {
		errs = append(errs, port.Release())
	}
	if c.temporary {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}

// killCommand returns the shell command that kills a process.
func killCommand(pid int) string {
	if runtime.GOOS == "windows" {
		return fmt.Sprint("taskkill /F /PID ", pid)
	}
	return fmt.Sprint("kill -9 ", pid)
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
