package node

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/cluster/spend"
)

// expirer ends overrides when their time is over, while this node leads. Without it they end with
// the next entry, which may be a minute away, and so long nobody would tell those who wait. It
// likewise has the holds of a silent process recorded as estimated spend, and calendar leaps applied.
type expirer struct {
	n   *Node
	log *slog.Logger
}

const (
	// expiryRetry is the pause after an entry that was not committed, and of those who do not lead.
	expiryRetry = time.Second
	// expiryMost is the longest time between two checks. Nothing announces a new hold.
	expiryMost = spend.SilenceTimeout
)

// run ends overrides until ctx ends.
func (e *expirer) run(ctx context.Context) {
	news := e.n.fsm.Revised()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-news:
		case <-timer.C:
		}
		timer.Reset(e.expire(ctx))
	}
}

// expire ends what is over, and returns after how long to look again.
func (e *expirer) expire(ctx context.Context) time.Duration {
	var next budget.Instant
	e.n.fsm.View(func(s *fsm.State) {
		overrides, silence := s.NextExpiry(), s.NextSilence()
		next = min(cmp.Or(overrides, silence), cmp.Or(silence, overrides))
		next = min(cmp.Or(next, s.NextLeap()), cmp.Or(s.NextLeap(), next))
	})
	if next == 0 {
		return expiryMost
	}
	clock := e.n.leadership.current.Load()
	if clock == nil {
		return expiryRetry // it may lead by then
	}
	if wait := next.Sub(clock.now()); wait > 0 {
		return min(wait, expiryMost)
	}
	// A return of nobody changes nothing, but it is an entry, with a stamp.
	if _, err := e.n.committer.propose(ctx, fsm.Command{Return: &fsm.Return{}}); err != nil {
		if ctx.Err() == nil {
			e.log.Debug("failed to expire overrides", "error", err)
		}
		return expiryRetry
	}
	return 0
}
