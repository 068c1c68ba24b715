package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/raftio"
)

// maxCauseLen bounds a logged cause, which may quote a whole table.
const maxCauseLen = 2000

// largeSnapshotBytes is the size from which a scratch state is worth a garbage collection.
const largeSnapshotBytes = 32 << 20

// stateCheck verifies each snapshot before it replaces the log, and reports what it finds as health
// conditions. No finding stops the node: all replicas have the same state, so all would stop.
// Causes go only to the log, because they quote keys that a reader of the status may not see.
type stateCheck struct {
	log *slog.Logger

	mu        sync.Mutex
	violated  bool   // the state broke an invariant when it was last checked
	checkedAt uint64 // the log index of that check
	rejected  bool   // the latest snapshot could not be loaded, and was discarded
}

var _ raftio.SnapshotVerifier = (*stateCheck)(nil)

// Verify loads a snapshot into a scratch state. It rejects only a snapshot that does not load.
func (c *stateCheck) Verify(index uint64, snapshot io.Reader) (verdict func() error) {
	var violation error
	counted := &io.LimitedReader{R: snapshot, N: math.MaxInt64}
	err := recovered(func() (err error) {
		_, violation, err = fsm.VerifySnapshot(counted)
		return err
	})
	if math.MaxInt64-counted.N >= largeSnapshotBytes {
		runtime.GC() // otherwise the heap grows to a goal that includes the scratch state
	}
	return func() error {
		if errors.Is(err, fsm.ErrNewer) {
			return nil // restoring it stops the node, with advice to upgrade
		}
		c.mu.Lock()
		c.rejected = err != nil
		c.mu.Unlock()
		if err == nil {
			c.record(index, violation)
		}
		return err // which Raft logs
	}
}

// record stores the result of checking the invariants at a log index.
func (c *stateCheck) record(index uint64, violation error) {
	c.mu.Lock()
	isNew := violation != nil && !c.violated
	c.violated, c.checkedAt = violation != nil, index
	c.mu.Unlock()
	if isNew {
		c.log.Error("the state violates an invariant",
			"error", fmt.Sprintf("%.*s", maxCauseLen, violation))
	}
}

// run checks a state with a violation again after it has changed, until ctx ends. A quiet cluster
// takes no snapshots, so a repair would otherwise leave the alert firing.
func (c *stateCheck) run(ctx context.Context, machine *fsm.FSM, interval time.Duration) {
	every(ctx, interval, func() {
		c.mu.Lock()
		violated, checkedAt := c.violated, c.checkedAt
		c.mu.Unlock()
		if !violated {
			return
		}
		var index uint64
		machine.View(func(s *fsm.State) { index = s.Index() })
		if index <= checkedAt {
			return
		}
		if violation, err := checkCopy(machine); err == nil { // otherwise the violation stands
			c.record(index, violation)
		}
	})
}

// checkCopy checks the invariants of a copy of the state. Checking the state itself would block all
// grants for a time that grows with the number of accounts.
func checkCopy(machine *fsm.FSM) (violation, err error) {
	image, err := machine.Snapshot()
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	var writing sync.WaitGroup
	writing.Go(func() { _ = w.CloseWithError(image.Write(w)) }) // always nil
	defer writing.Wait()
	defer r.Close() // ends the writer if the reader stops early
	err = recovered(func() (err error) {
		_, violation, err = fsm.VerifySnapshot(r)
		return err
	})
	return violation, err
}

func (c *stateCheck) conditions() (all []overview.Condition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	const action = "take a backup, and report the bug with the cause in the node's log " +
		"(docs/operations/troubleshooting.md)"
	if c.rejected {
		all = append(all, overview.NewCondition(overview.SnapshotRejected,
			"a new snapshot could not be loaded, so the node discarded it and its log keeps growing",
			action))
	}
	if c.violated {
		all = append(all, overview.NewCondition(overview.InvariantViolated,
			"its state violates an invariant", action))
	}
	return all
}

// recovered turns a panic of a diagnostic into its error.
func recovered(check func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return check()
}
