// Package restorecheck verifies that a backup would restore, without a cluster. It is separate from
// package admin because it links the state machine and the server.
package restorecheck

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// stepTimeout bounds the time without progress. The client retries a call that has no clear answer,
// and nothing else would end that.
const stepTimeout = 2 * time.Minute

// endpoint is the state machine's address, which only its own dialer reaches.
const endpoint = "restorecheck:1"

// Run restores a backup into a state machine in memory, by the same calls as a real restore, and
// checks that the resulting state is valid and survives a snapshot. It opens no socket or file, and
// needs more memory than a node. The result lists what a restore would skip.
func Run(ctx context.Context, b admin.Backup) (admin.RestoreResult, error) {
	if err := b.Validate(); err != nil {
		return admin.RestoreResult{}, err
	}
	id := b.ID()
	// These two concern the new cluster's flags and the caller's credentials, and are valid.
	b.DriftPPM, b.Access = lease.DefaultMaxClockDriftPPM, nil

	m, err := newMachine()
	if err != nil {
		return admin.RestoreResult{}, err
	}
	server := m.Serve(m)
	defer server.Stop()
	c, err := admin.New([]string{endpoint}, admin.WithCallTimeout(stepTimeout),
		admin.WithDialOptions(grpc.WithContextDialer(server.Dial)))
	if err != nil {
		return admin.RestoreResult{}, err
	}
	defer c.Close()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(stepTimeout, cancel)
	defer stalled.Stop()
	result, err := c.RestoreWith(ctx, b, admin.RestoreOptions{ResumeUsage: true,
		Each:     func(admin.RestoredBudget) { stalled.Reset(stepTimeout) },
		Progress: func(int, int) { stalled.Reset(stepTimeout) }})
	if result.ID = id; err != nil {
		return result, err
	}
	if err := m.Check(); err != nil {
		return result, fmt.Errorf("the restored state is invalid: %w", err)
	}
	return result, nil
}

// newMachine returns an empty state machine with the maximum account memory, because that is a flag
// of the new cluster.
func newMachine() (*machine.Machine, error) {
	m := machine.New("restorecheck", endpoint)
	res := m.Commit(fsm.Command{Capacity: &fsm.SetCapacity{AccountMemory: fsm.MaxAccountMemory}})[0]
	if res.Code != fsm.CodeDone {
		return nil, fmt.Errorf("set the account memory: %s: %s", res.Code, res.Detail)
	}
	return m, nil
}
