package localagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// A control connection carries one command, as a JSON string, and the agent's Status. The agent
// closes the connection without a response if it exits.
type command string

const (
	commandStatus     command = "status"
	commandJoin       command = "join" // restarts the idle timeout
	commandStop       command = "stop"
	commandStopUnused command = "stop-if-unused"

	maxControlBytes = 64 << 10
	// controlTimeout is how long the agent waits for the command of a connection.
	controlTimeout = time.Second
)

// ErrNotRunning is returned when no agent responds on the control socket.
var ErrNotRunning = errors.New("the local agent is not running")

// Status describes a running agent.
type Status struct {
	Build
	PID int `json:"pid"`
	// URL is the address of the HTTP API. A TCP address contains a secret.
	URL string `json:"url"`
	// Endpoint is the value of --endpoints for other commands.
	Endpoint  string `json:"endpoint"`
	StateDir  string `json:"state_dir"`
	Log       string `json:"log"`
	ReadyFile string `json:"ready_file"`
	// Supervised means that another program, such as a test fixture, controls the agent's lifetime.
	// Clients neither replace nor restart such an agent.
	Supervised bool `json:"supervised"`
}

// Query returns the status of the agent, without starting it or delaying its exit.
func Query(ctx context.Context, d Dir) (Status, error) { return d.send(ctx, commandStatus) }

// Stop stops the agent, even if it is in use, and waits for its exit. It succeeds if none runs.
func Stop(ctx context.Context, d Dir) error {
	lock, err := d.lock(ctx, startLock) // a restart must not hide the exit
	if err != nil {
		return d.explainTimeout(err)
	}
	defer lock.Close()
	for {
		if running, err := d.hasAgent(); err != nil || !running {
			return err
		}
		_, _ = d.send(ctx, commandStop) // the lock tells whether it has worked
		if err := pause(ctx); err != nil {
			return d.explainTimeout(err)
		}
	}
}

func (d Dir) send(ctx context.Context, c command) (s Status, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", d.socket(controlSocket))
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		if err = json.NewEncoder(conn).Encode(c); err == nil {
			err = json.NewDecoder(io.LimitReader(conn, maxControlBytes)).Decode(&s)
		}
	}
	if err == nil {
		return s, nil
	}
	if ctx.Err() != nil {
		return s, d.explainTimeout(ctx.Err())
	}
	return s, fmt.Errorf("%w in %s", ErrNotRunning, d.state)
}

func (d Dir) explainTimeout(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("the local agent does not respond on %s: see %s; if it runs on another host "+
		"or in another container, set %s to a directory of this one",
		d.socket(controlSocket), d.file(logFile), StateDirEnv)
}
