package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/spend"
)

// expirer appends an entry when something is due and no request does, while this node leads. That
// ends overrides, applies calendar leaps, reclaims memory, and records the holds of a silent
// process as estimated spend. It also records idle time in the log, where it survives the reboot of
// every host.
type expirer struct {
	n   *Node
	log *slog.Logger
}

const (
	// expiryRetry is the pause after an entry that was not committed.
	expiryRetry = time.Second
	// idleInterval is the longest time between two entries.
	idleInterval = 10 * time.Second
	// reclaimInterval is the longest time between two entries while the state reclaims memory.
	reclaimInterval = 5 * time.Millisecond
	// idleTickTimeout bounds the wait of recordIdleTime, and is the least idle time that it records.
	idleTickTimeout = 250 * time.Millisecond
)

// run appends entries until ctx ends.
func (e *expirer) run(ctx context.Context) {
	news := e.n.fsm.Revised()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		leaderNews := e.n.leaderNews.next()
		timer.Reset(e.expire(ctx))
		var catchUp <-chan struct{} // the signal stays pending until the epoch is open
		if e.n.leadership.current.Load() != nil {
			catchUp = e.n.network.CatchUp
		}
		select {
		case <-ctx.Done():
			return
		case <-catchUp:
			e.n.recordIdleTime(ctx)
		case <-news:
		case <-leaderNews:
		case <-timer.C:
		}
	}
}

// expire appends an entry if one is due, and returns after how long to look again.
func (e *expirer) expire(ctx context.Context) time.Duration {
	clock := e.n.leadership.current.Load()
	if clock == nil {
		return idleInterval
	}
	// Idleness begins with the last answer: on a slow disk, an idle entry would delay requests.
	idleSince := clock.now()
	if clock.inFlight.Load() == 0 {
		idleSince = budget.Instant(clock.answeredAt.Load())
	}
	var next budget.Instant
	e.n.fsm.View(func(s *fsm.State) {
		next = max(s.T(), idleSince).Add(idleInterval)
		for _, due := range [...]budget.Instant{s.NextExpiry(), s.NextSilence(), s.NextLeap()} {
			if due != 0 {
				next = min(next, due)
			}
		}
		if s.Reclaiming() {
			next = s.T().Add(reclaimInterval)
		}
	})
	if wait := next.Sub(clock.now()); wait > 0 {
		return min(wait, spend.SilenceTimeout) // nothing announces a new hold
	}
	if err := e.n.committer.tick(ctx); err != nil {
		if ctx.Err() == nil {
			e.log.Debug("failed to advance cluster time", "error", err)
		}
		return expiryRetry
	}
	return 0
}

// recordIdleTime appends an entry on the signal raftio.Contacts.CatchUp, and before an idle
// leader stops. A follower that has rebooted, or has received the last entry late, cannot prove
// that entry's age, so the leader may be the only node that can.
func (n *Node) recordIdleTime(ctx context.Context) {
	now, _ := n.leadership.now()
	var logged budget.Instant
	n.fsm.View(func(s *fsm.State) { logged = s.T() })
	if now.Sub(logged) > idleTickTimeout {
		ctx, cancel := context.WithTimeout(ctx, idleTickTimeout)
		defer cancel()
		_ = n.committer.tick(ctx) // at worst, idleInterval is lost
	}
}
