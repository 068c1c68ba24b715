package admission

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/shadow"
)

// limiter has the methods that *client.Limiter and client.Key share.
type limiter interface {
	internalapi.Accessor
	Admit(context.Context, client.Request) (client.Result, error)
	Decide(context.Context, int64) (client.Decision, error)
	Wait(context.Context, int64) error
	Reservations() client.Reservations
	Quota() client.Quota
	Quotas() []client.Quota
	Status() client.Status
	OutagePolicy() *client.OutagePolicy
	KeyBlocked() bool
}

var (
	_ limiter = (*client.Limiter)(nil)
	_ limiter = client.Key{}
)

// layoutOf returns a limiter's layout of costs. It is on the path of every request, and a call of
// Internal through the interface would allocate its result.
func layoutOf(l limiter) *cost.Layout {
	if key, ok := l.(client.Key); ok {
		return key.Internal().Layout()
	}
	return l.(*client.Limiter).Internal().Layout()
}

// limiterID identifies a cached limiter.
type limiterID struct {
	budget string
	keyed  bool   // a KeyedLimiter, which serves all labels
	labels string // of a Limiter: see encodeLabels
	// idle marks a limiter without keys that decides nothing, and only follows the outage policy.
	idle bool
}

// encodeLabels returns a different string for each valid set of labels, which contain no control
// characters.
func encodeLabels(labels budget.Labels) string {
	var b strings.Builder
	for _, l := range labels {
		b.WriteString(l.Name + "\x00" + l.Value + "\x00")
	}
	return b.String()
}

// cacheEntry is an open Limiter or KeyedLimiter.
type cacheEntry struct {
	single   *client.Limiter
	keyed    *client.KeyedLimiter
	attached bool // the service's user closes it

	// The cache evicts only entries that are not pinned and have no references.
	refs   atomic.Int64
	pinned atomic.Bool
	// lastUsed is the cache's generation at the entry's latest use.
	lastUsed atomic.Uint64
}

// openEntry opens the limiter for id. It retries until ctx ends.
func (c *limiterCache) openEntry(
	ctx context.Context, id limiterID, labels map[string]string,
) (e *cacheEntry, err error) {
	if !id.keyed && c.keyedCompletes(id.budget, labels) {
		return nil, errNoAccount // as below, but without opening a session
	}
	e = &cacheEntry{}
	if id.keyed {
		e.keyed, err = c.client.Keyed(ctx, id.budget, c.keyOptions...)
	} else {
		options := append([]client.LimiterOption{client.WithLabels(labels),
			c.client.Internal().WithoutBurstReserve()}, c.options...)
		if id.idle {
			options = append(options, client.WithoutPrefetch())
		}
		e.single, err = c.client.Limiter(ctx, id.budget, options...)
		if err == nil && completeLabels(e.single, labels) != nil {
			// The caller retries with the budget's KeyedLimiter, which follows a change of mode at once.
			_ = e.close(ctx) // unreturned credits expire
			return nil, errNoAccount
		}
	}
	return e, err
}

// keyedCompletes reports whether a budget's cached KeyedLimiter adds a placeholder to labels.
func (c *limiterCache) keyedCompletes(name string, labels map[string]string) bool {
	e := c.find(limiterID{budget: name, keyed: true})
	if e == nil {
		return false
	}
	defer e.release()
	return completeLabels(e.limiterFor(Request{}), labels) != nil
}

// completeLabels is shadow.CompleteLabels for the limiter's budget and its ancestors.
func completeLabels(l limiter, labels map[string]string) map[string]string {
	return shadow.CompleteLabels(layoutOf(l).Levels(), labels)
}

// limiterFor returns the limiter for the request with which the entry was looked up.
func (e *cacheEntry) limiterFor(r Request) limiter {
	if e.keyed == nil {
		return e.single
	}
	key := e.keyed.ForLabels(r.Labels)
	if r.amount != 0 {
		return key.WithAmount(int64(r.amount))
	}
	return key
}

// retain adds a reference to an entry that the caller already references.
func (e *cacheEntry) retain() { e.refs.Add(1) }

func (e *cacheEntry) release() { e.refs.Add(-1) }

func (e *cacheEntry) close(ctx context.Context) error {
	switch {
	case e.attached:
		return nil
	case e.keyed != nil:
		return e.keyed.Close(ctx)
	}
	return e.single.Close(ctx)
}
