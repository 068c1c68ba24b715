package localagent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// pollInterval is how often a command checks a lock or a socket that it waits for.
const pollInterval = 10 * time.Millisecond

// inheritedEnv are the only variables that the agent gets. It serves all of the user's programs, so
// it must not have the settings or API keys of the one that happens to start it.
var inheritedEnv = []string{"HOME", "XDG_STATE_HOME", "TZ", "SYSTEMROOT", "TMP", "TEMP"}

// Start returns the status of an agent that accepts requests. If none runs, it runs the program
// with the arguments in argv as a daemon. It replaces an agent that is older than build, unless
// that has waiters, held slots or open reservations.
func Start(ctx context.Context, d Dir, build Build, argv []string) (Status, error) {
	lock := flock.New(d.file(startLock))
	defer lock.Close()
	for {
		s, err := d.send(ctx, commandJoin)
		if err == nil && (s.Supervised || !build.newerThan(s.Build)) {
			return s, nil
		}
		if lock.Locked() {
			if err == nil {
				s, err = d.send(ctx, commandStopUnused)
			} else if errors.Is(err, ErrNotRunning) {
				s, err = d.spawn(ctx, argv)
			}
			if !errors.Is(err, ErrNotRunning) {
				return s, d.explainTimeout(err)
			}
		} else if locked, err := lock.TryLock(); err != nil {
			return s, fmt.Errorf("lock %s: %w", lock.Path(), err)
		} else if locked {
			continue // the previous holder may have started an agent
		}
		if err := pause(ctx); err != nil {
			return s, d.explainTimeout(err)
		}
	}
}

// spawn starts an agent and waits until it is ready. It returns ErrNotRunning while another agent
// process is starting or stopping.
func (d Dir) spawn(ctx context.Context, argv []string) (Status, error) {
	if running, err := d.hasAgent(); err != nil {
		return Status{}, err
	} else if running {
		return Status{}, ErrNotRunning
	}
	if err := d.rotateLog(); err != nil {
		return Status{}, err
	}
	log, err := os.OpenFile(d.file(logFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return Status{}, err
	}
	defer log.Close()
	offset := d.logSize()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return !slices.Contains(inheritedEnv, strings.ToUpper(name))
	})
	detach(cmd)
	if err := cmd.Start(); err != nil {
		return Status{}, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // it ends with the agent or with this process
	for {
		if s, err := d.send(ctx, commandJoin); !errors.Is(err, ErrNotRunning) {
			return s, err
		}
		select {
		case <-time.After(pollInterval):
		case err := <-exited:
			if running, _ := d.hasAgent(); running || err == nil {
				return Status{}, ErrNotRunning
			}
			return Status{}, fmt.Errorf("the local agent did not start (%w): %s", err,
				bytes.TrimPrefix(bytes.TrimSpace(d.logTail(offset, maxErrorBytes)), []byte("leased: ")))
		}
	}
}

// lock waits for a lock file. The kernel releases the lock if the process dies.
func (d Dir) lock(ctx context.Context, name string) (*flock.Flock, error) {
	lock := flock.New(d.file(name))
	_, err := lock.TryLockContext(ctx, pollInterval)
	return lock, err
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(pollInterval):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
