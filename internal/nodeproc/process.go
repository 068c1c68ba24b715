// Package nodeproc runs "leased serve" as a child process, and reserves loopback ports for it. The
// commands bench and dev, and test/testcluster, use it.
package nodeproc

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// stopTimeout bounds a graceful shutdown.
	stopTimeout = 20 * time.Second
	// maxQuoted is how much of a node's log an error quotes, in bytes: the end of it has the reason.
	maxQuoted = 500
	// ExitOnEOFFlag is the hidden flag that makes "leased serve" stop when standard input is closed.
	ExitOnEOFFlag = "exit-on-stdin-eof"
)

// readyLine is what "leased serve" prints once its node knows a leader.
var readyLine = regexp.MustCompile(`^leased: node \S+ is ready: api ([^,]+), `)

// Config describes one node. Except for ExitWithParent, it maps to flags that every release has.
type Config struct {
	// Command is the program and its first arguments, such as {"leased", "serve", "--hold-upgrade"}.
	Command           []string
	ID, DataDir       string
	API, Raft, Gossip string // listen addresses
	BootstrapExpect   int
	Join              []string
	// LogFile receives the node's standard error. An existing file is appended to.
	LogFile string
	// OwnGroup starts the node in its own process group, which Ctrl-C at a terminal does not reach.
	OwnGroup bool
	// ExitWithParent makes the node shut down when this process exits, even by SIGKILL. The node's
	// standard input is then a pipe from this process, which works on every operating system.
	ExitWithParent bool
}

// Process is a node that was started. The caller must end it with Stop or Kill.
type Process struct {
	cfg   Config
	cmd   *exec.Cmd
	stdin io.Closer     // nil without ExitWithParent
	ready chan string   // size 1: the API address
	done  chan struct{} // closed when the process has exited
	err   error         // of the exit; read after done
}

// Start starts a node. It does not wait until the node listens.
func Start(cfg Config) (*Process, error) {
	log, err := os.OpenFile(cfg.LogFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own descriptor
	args := slices.Concat(cfg.Command[1:], []string{"--id", cfg.ID, "--data-dir", cfg.DataDir,
		"--listen", cfg.API, "--raft-listen", cfg.Raft, "--gossip-listen", cfg.Gossip,
		"--bootstrap-expect", strconv.Itoa(cfg.BootstrapExpect)})
	if len(cfg.Join) > 0 {
		args = append(args, "--join", strings.Join(cfg.Join, ","))
	}
	p := &Process{cfg: cfg, ready: make(chan string, 1), done: make(chan struct{})}
	p.cmd = exec.CommandContext(context.Background(), cfg.Command[0], args...)
	p.cmd.Stderr = log
	if cfg.OwnGroup {
		p.cmd.SysProcAttr = ownGroup()
	}
	if cfg.ExitWithParent {
		p.cmd.Args = append(p.cmd.Args, "--"+ExitOnEOFFlag)
		if p.stdin, err = p.cmd.StdinPipe(); err != nil {
			return nil, err
		}
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start node %s: %w", cfg.ID, err)
	}
	go func() {
		defer close(p.done)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if m := readyLine.FindStringSubmatch(lines.Text()); m != nil {
				p.ready <- m[1]
			}
		}
		p.err = p.cmd.Wait()
	}()
	return p, nil
}

// WaitReady waits until the node knows a leader, and returns its API address. Call it only once.
func (p *Process) WaitReady(ctx context.Context) (api string, err error) {
	select {
	case api = <-p.ready:
		return api, nil
	case <-p.done:
		return "", fmt.Errorf("node %s exited before it was ready: %w: %s", p.cfg.ID, p.err,
			p.lastLog())
	case <-ctx.Done():
		return "", fmt.Errorf("node %s found no leader: %w: %s", p.cfg.ID, ctx.Err(), p.lastLog())
	}
}

// Stop shuts the node down with SIGTERM. It returns an error unless the node exits with code 0.
func (p *Process) Stop() error {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	if p.stdin != nil {
		_ = p.stdin.Close() // Windows has no SIGTERM
	}
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-p.done:
	case <-timer.C:
		p.Kill()
		return fmt.Errorf("node %s did not stop within %s, and was killed", p.cfg.ID, stopTimeout)
	}
	if p.err != nil {
		return fmt.Errorf("node %s: %w: %s", p.cfg.ID, p.err, p.lastLog())
	}
	return nil
}

// Kill ends the node with SIGKILL, and waits until it has exited.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have exited already
	<-p.done
}

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait blocks until the process has exited, and returns how it exited.
func (p *Process) Wait() *os.ProcessState {
	<-p.done
	return p.cmd.ProcessState
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// CPUTime returns the CPU time that the node has used. While it runs, only Linux reports that.
func (p *Process) CPUTime() (used time.Duration, known bool) {
	if p.Exited() {
		return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime(), true
	}
	return cpuTime(p.PID())
}

// lastLog returns the end of the node's log.
func (p *Process) lastLog() string {
	log, err := os.ReadFile(p.cfg.LogFile)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(log[max(0, len(log)-maxQuoted):]))
}
