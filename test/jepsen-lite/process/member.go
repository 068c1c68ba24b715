//go:build linux

package process

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/node"
)

const (
	// lookEvery is how often each node is asked for its status, in a soak more seldom; lookTimeout
	// bounds one answer.
	lookEvery   = 50 * time.Millisecond
	soakEvery   = 250 * time.Millisecond
	lookTimeout = 300 * time.Millisecond
	// freshFor is how long an answer is believed.
	freshFor = 600 * time.Millisecond
)

// member is one node of the cluster over all its lives.
type member struct {
	id     string
	host   *host
	script NodeScript
	site   *site
	real   bool   // it is `leased serve`
	binary string // of that, if it is not Options.Leased
	small  string // the tmpfs that its data is on, or empty
	voter  bool   // it has been seen to vote
	// name is the host by which others reach it; empty: its address. It may not resolve yet.
	name     string
	resolves bool
	tlsDir   string // has its certificates; empty: it has none

	unwatch context.CancelFunc
	leaving bool // it was, or is to be, removed: nobody knows which
	gone    bool // it will not start again

	pid atomic.Int64 // of its latest life, for other goroutines

	life     int
	proc     *proc // nil until its first start
	impaired int   // faults that keep it from its work
	stopped  bool  // by SIGSTOP
	ailing   bool  // its disk has failed under it: it may end of that at any time

	mu     sync.Mutex
	status admin.NodeStatus
	seen   time.Time
}

func (m *member) api() string  { return hostPort(m.host.address, m.script.APIPort) }
func (m *member) http() string { return hostPort(m.host.address, m.site.http) }

func hostPort(address netip.Addr, port int) string {
	return net.JoinHostPort(address.String(), strconv.Itoa(port))
}

// argv is the command of the node's next life.
func (m *member) argv(o Options) ([]string, error) {
	s := m.script
	if !m.real {
		script, err := json.Marshal(s)
		return []string{o.Actor, "node", string(script)}, err
	}
	argv := []string{cmp.Or(m.binary, o.Leased), "serve", "--id", s.ID, "--data-dir", s.DataDir,
		"--listen", m.api(),
		"--raft-listen", hostPort(m.host.address, s.RaftPort),
		"--gossip-listen", hostPort(m.host.address, s.GossipPort),
		"--bootstrap-expect", strconv.Itoa(s.Expect),
		"--max-clock-drift", strconv.Itoa(DriftPPM),
		"--trace-dir", s.TraceDir, "--trace-run", s.Run}
	if s.LogStore != "" {
		argv = append(argv, "--log-store", s.LogStore)
	}
	if m.id == singleCluster { // see fillBudget
		argv = append(argv, "--account-memory", "1MiB")
	}
	if m.name != "" {
		argv = append(argv, "--advertise-host", m.name)
	}
	if m.tlsDir != "" {
		argv = append(argv, "--tls-dir", m.tlsDir)
	}
	if m.tlsDir != "" && !o.Soak {
		argv = append(argv, "--tls-optional")
	}
	if o.scrapes() {
		argv = append(argv, "--http-listen", m.http())
	}
	for _, address := range s.Join {
		argv = append(argv, "--join", address)
	}
	return argv, nil
}

// start begins another life, from the node's disk. One that is gone stays so.
func (m *member) start(o Options, logs string) error {
	if m.gone {
		return nil
	}
	argv, err := m.argv(o)
	if err != nil {
		return err
	}
	limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, maxFiles)
	argv = append([]string{"sh", "-c", limited}, argv...)
	m.life++
	m.stopped, m.ailing = false, false
	m.proc, err = startProc(m.host, logs, fmt.Sprintf("%s-%d", m.id, m.life), argv)
	if err == nil {
		m.pid.Store(int64(m.proc.cmd.Process.Pid))
	}
	return err
}

// said returns the log of a node's life; nothing if it cannot be read.
func (s *stage) said(m *member) []byte {
	log, _ := os.ReadFile(filepath.Join(s.logs(), m.proc.name+".log"))
	return log
}

// terminate stops a node gracefully. A node that a disk fault has hit may already be exiting with a
// storage error. Any other error includes the end of the node's log.
func (s *stage) terminate(m *member) error {
	const logTail = 1000 // bytes
	err := m.proc.end(stopBound)
	if err == nil {
		return nil
	}
	log := s.said(m)
	var exit *exec.ExitError
	if m.ailing && errors.As(err, &exit) && exit.ExitCode() == 1 &&
		bytes.Contains(log, []byte(node.ErrStorage.Error())) {
		return nil
	}
	return fmt.Errorf("%w; its log ends with %q", err, log[max(0, len(log)-logTail):])
}

// watch asks the node at address for its status that often, until ctx ends.
func (m *member) watch(
	ctx context.Context, c *client.Client, address string, every time.Duration,
) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		asking, cancel := context.WithTimeout(ctx, lookTimeout)
		status, err := c.Admin().Status(asking, address)
		cancel()
		if err == nil {
			m.mu.Lock()
			m.status, m.seen = status, time.Now()
			m.mu.Unlock()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// look returns what the node said last, if that was just now.
func (m *member) look() (admin.NodeStatus, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.status, time.Since(m.seen) < freshFor
}

// forget makes what it said before be of no account.
func (m *member) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen = time.Time{}
}
