package llm

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
)

const (
	// vainEvery is how often it is looked whether a call waits in vain. It does so after two looks
	// that say the same: others may give credits back, and a new leader may be there.
	vainEvery = 3 * time.Second
	// vainFrom is the least time until there is more that a call does not wait for, if it may wait for
	// less than that. SDKs wait out shorter ones, and try again.
	vainFrom = 2 * time.Minute
)

// endInVain returns a context for the waiting of a call, which ends early if that is in vain. A
// call that hangs until its time is over tells its caller nothing, and in an outage they pile up.
func (c *metered) endInVain(waiting context.Context) (context.Context, context.CancelFunc) {
	waiting, end := context.WithCancel(waiting)
	look := time.AfterFunc(vainEvery, func() { // until the waiting has ended
		again := time.NewTicker(vainEvery)
		defer again.Stop()
		for was := false; ; {
			is := isVain(waiting, c.limiter.Status().Reason)
			if was && is {
				end()
				return
			}
			was = is
			select {
			case <-again.C:
			case <-waiting.Done():
				return
			}
		}
	})
	return waiting, func() {
		look.Stop()
		end()
	}
}

// isVain reports whether a call waits in vain that is kept waiting by something.
func isVain(waiting context.Context, why error) bool {
	if denied, is := errors.AsType[*client.DeniedError](why); is {
		end, _ := waiting.Deadline()
		return denied.Blocked || denied.RetryAfter > max(time.Until(end), vainFrom)
	}
	return errors.Is(why, client.ErrUnavailable)
}
