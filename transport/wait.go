package transport

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
)

// Bounds of the wait for a leader.
const (
	// maxWaiting bounds the calls that wait on a node at a time, each of wire.MaxRequest at most.
	// Further calls are refused at once.
	maxWaiting = 1024
	// maxLeaderless bounds how long calls wait, counted from the first call that found no leader. It
	// is enough for an election and another one. After that, the callers of a node that is cut off go
	// elsewhere.
	maxLeaderless = 3 * time.Second
	// answerShare is the part of a call's time, one over this, that is kept for the answer that nobody
	// decided the call. Without that answer its outcome would be unknown.
	answerShare = 4
	// maxStaleCall is how long a call may have waited and still be decided. One that waited longer is
	// sent back, for its client to send anew: a lease is timed from when its request was sent (R7), so
	// it would have lost as much of its life.
	maxStaleCall = 100 * time.Millisecond
)

// leaderWait has calls wait for a leader, where their clients would otherwise try again and again.
// A call that waits was not proposed anywhere: it is decided afterwards, or refused.
type leaderWait struct {
	began   time.Time
	waiting atomic.Int64 // calls, at most maxWaiting
	// since is the time from began to the first call that found no leader; 0: a leader was found
	// since.
	since atomic.Int64
}

// findLeader returns which node decides a call: this one, or another one with a connection to it.
// If no leader can be reached the call, which began at an instant, waits until one can, or is
// refused. One that another node passed on waits only for this node.
func (s *Server) findLeader(
	ctx context.Context, began time.Time,
) (Leader, *grpc.ClientConn, error) {
	if l := s.cluster.Leader(); l.Self {
		s.leaderWait.reset()
		return l, nil, nil
	}
	forwarded := len(metadata.ValueFromIncomingContext(ctx, ForwardedHeader)) > 0
	var until time.Time
	for {
		news := s.cluster.News() // before the leader is read, so that no later change is missed
		switch l := s.cluster.Leader(); {
		case l.Blocked != nil:
			return l, nil, toStatus(l.Blocked)
		case forwarded && !l.Self && !l.Soon:
			return l, nil, toStatus(ErrNotLeader)
		}
		l, conn, err := s.reach()
		if err != nil || l.Self || conn != nil && conn.GetState() == connectivity.Ready {
			if err == nil {
				s.leaderWait.reset()
				err = refuseStale(l, time.Since(began))
			}
			return l, conn, err
		}
		if until.IsZero() {
			until = s.leaderWait.until(ctx, time.Now())
		}
		if s.leaderWait.wait(ctx, until, s.stopping, news, conn) {
			continue
		}
		if conn != nil && time.Since(began) < maxStaleCall {
			return l, conn, nil // it did not wait; the call itself will show whether it can connect
		}
		return Leader{}, nil, toStatus(ErrNotLeader)
	}
}

// refuseStale returns the refusal of a call that waited for too long to be decided; nil for others.
func refuseStale(l Leader, waited time.Duration) error {
	if waited <= maxStaleCall {
		return nil
	}
	return toStatus(fmt.Errorf("%w: the request waited %s for a leader election: retry it at %s",
		ErrNotLeader, waited.Round(time.Millisecond), l.API))
}

// reach returns the leader that this node knows, with a connection to it that may not stand yet.
func (s *Server) reach() (Leader, *grpc.ClientConn, error) {
	l := s.cluster.Leader()
	if l.Self || l.API == "" {
		return l, nil, nil
	}
	conn, err := s.peers.conn(l.API)
	if err != nil {
		return l, nil, toStatus(fmt.Errorf("%w: %w", ErrNotLeader, err))
	}
	conn.Connect() // if it is idle
	return l, conn, nil
}

// reset gives the next call that finds no leader the whole of maxLeaderless.
func (w *leaderWait) reset() { w.since.Store(0) }

// until returns how long a call that found no leader may wait.
func (w *leaderWait) until(ctx context.Context, now time.Time) time.Time {
	w.since.CompareAndSwap(0, max(1, int64(now.Sub(w.began))))
	until := w.began.Add(time.Duration(w.since.Load()) + maxLeaderless)
	if deadline, bounded := ctx.Deadline(); bounded {
		left := deadline.Sub(now)
		if answer := now.Add(left - left/answerShare); answer.Before(until) {
			return answer
		}
	}
	return until
}

// wait blocks until there may be another leader, or the connection to the leader changes its
// state. It reports false if the call may not wait, or not any longer. If news is nil there is
// nothing to wait for.
func (w *leaderWait) wait(ctx context.Context, until time.Time, stopping, news <-chan struct{},
	conn *grpc.ClientConn,
) bool {
	if news == nil {
		return false
	}
	defer w.waiting.Add(-1)
	if w.waiting.Add(1) > maxWaiting {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	changed := make(chan struct{}) // closed when the connection changes its state, or ctx ends
	if conn != nil {
		state := conn.GetState()
		if state == connectivity.Ready {
			return true
		}
		go func() { // joined below
			defer close(changed)
			conn.WaitForStateChange(ctx, state)
		}()
		defer func() { cancel(); <-changed }()
	}
	select {
	case <-news:
		return true
	case <-changed:
		return ctx.Err() == nil
	case <-stopping:
	case <-ctx.Done():
	}
	return false
}
