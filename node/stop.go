package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// graceTimeout bounds a Stop, whatever its context allows.
const graceTimeout = 10 * time.Second

// resignedGrace is how long a leader that stops without a successor may take to send its last
// responses. The followers notice its exit sooner than its silence.
const resignedGrace = 20 * time.Millisecond

// Stop ends the node in order: no new calls, what is queued is committed, leadership is handed
// over, calls in progress are answered, raft stops, gossip says goodbye, a snapshot is taken,
// stores and trace are closed. What ctx does not leave time for is cut short, not skipped: when
// Stop returns, everything has ended, except for a write of the snapshot to a stalled disk. It
// returns what failed; stopping again, or after Kill, waits for the first and returns the same.
func (n *Node) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, graceTimeout)
	defer cancel()
	n.ending.Do(func() {
		// A Kill meanwhile cuts everything short.
		go func() {
			select {
			case <-n.hard:
				cancel()
			case <-ctx.Done():
			}
		}()
		n.log.Info("node stopping")
		successor, found := n.awaitSuccessor(ctx, n.otherVoters())
		n.server.NotServing()
		n.recordIdleTime(ctx)
		n.committer.drain()
		select {
		case <-n.committer.done:
			if found {
				n.handOver(successor)
			}
		case <-ctx.Done():
		}
		answering, stopAnswering := context.WithCancel(ctx)
		defer stopAnswering()
		if n.raft.State() == raft.Leader && len(n.otherVoters()) > 0 {
			// The followers start no election while this node sends heartbeats.
			n.raft.Resign(n.raft.CurrentTerm())
			defer time.AfterFunc(resignedGrace, stopAnswering).Stop()
		}
		n.server.Stop(answering)
		n.end(ctx, true)
	})
	<-n.done
	return n.err
}

// Kill ends the node as a crash would: connections break, nobody is told, nothing is handed
// over. Only the trace is written out, so that a checker sees all that was recorded. Kill waits
// until everything has ended; killing again, or after Stop, does nothing more.
func (n *Node) Kill() {
	n.kill.Do(func() { close(n.hard) })
	n.ending.Do(func() {
		n.log.Info("node killed")
		n.server.Kill()
		n.committer.drain()
		n.end(context.Background(), false)
	})
	<-n.done
}

// end joins everything. Goroutines that wait for raft are joined before raft is shut down, so that
// they hear what has become of their entries. They do not wait for long: an entry in flight
// commits, or the leader loses its lease and raft says so, or a failed disk has stopped raft
// already. ctx bounds the snapshot of a polite end.
func (n *Node) end(ctx context.Context, polite bool) {
	var problems []error
	n.leadership.close()
	<-n.committer.done
	if !polite {
		// What this node proposed is recorded. What raft still does is not, as after a crash. While the
		// state is read no entry is applied, so that none is recorded in part.
		n.fsm.View(func(*fsm.State) { n.recorder.close() })
	}
	n.reader.close()
	<-n.reader.done
	n.stopLook()
	n.looking.Wait()
	n.members.changes.Wait()
	if err := n.stopRaft().Error(); err != nil {
		problems = append(problems, fmt.Errorf("raft: %w", err))
	}
	close(n.stopFollow)
	n.following.Wait()
	if n.probes != nil {
		problems = append(problems, n.probes.Close())
	}
	if n.finder != nil { // a start that failed may not have come so far
		if polite {
			if err := n.finder.leave(); err != nil {
				n.log.Warn("failed to announce the shutdown by gossip", "error", err)
			}
		}
		problems = append(problems, n.finder.stop())
	}
	if polite {
		n.takeFinalSnapshot(ctx)
	}
	problems = append(problems, n.data.close())
	n.recorder.close()
	n.serving.Wait()
	n.mu.Lock()
	n.err = errors.Join(append(problems, n.failures...)...)
	n.mu.Unlock()
	n.log.Info("node stopped")
	close(n.done)
}
