package pipeline

import (
	"slices"
	"sort"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
)

const (
	// maxUnused bounds the unused grants that wait for a refund. Further ones stay charged.
	maxUnused = 2 * maxInFlight * direct.MaxItems
	// maxFailures bounds the confirmations in a row that get no response, which take about a minute.
	// The next batch with items then carries the confirmation.
	maxFailures = 32
	// maxConfirmPause is the longest pause between them.
	maxConfirmPause = 2 * time.Second
	// closingTimeout bounds an attempt after Close, which leaves time for other nodes.
	closingTimeout = 500 * time.Millisecond
)

// confirmations tracks what the cluster still has to learn about finished batches: that the floor
// has passed them, and which of their grants are unused. Every request carries both.
type confirmations struct {
	unused []direct.ItemID // by serial; all have a serial of at least acknowledged

	// These are floors. required is the lowest one that leaves nothing to confirm, sent the highest of
	// a request that has not failed, and acknowledged the highest of one that has taken effect.
	required, sent, acknowledged uint64

	// The state of requests without items.
	dueAt    time.Duration // the uptime of the next one; 0: none is scheduled
	inFlight int
	failures int // in a row
	backoff  rpc.Backoff
}

// require notes that the cluster should learn soon when the floor passes a serial.
func (c *confirmations) require(serial uint64) { c.required = max(c.required, serial+1) }

// addUnused lists a grant of a batch that the floor has not passed.
func (c *confirmations) addUnused(id direct.ItemID) {
	c.require(id.Serial)
	if len(c.unused) < maxUnused {
		c.unused = slices.Insert(c.unused, c.countBelow(id.Serial+1), id)
	}
}

// countBelow returns the number of unused grants with a serial below floor.
func (c *confirmations) countBelow(floor uint64) int {
	return sort.Search(len(c.unused), func(i int) bool { return c.unused[i].Serial >= floor })
}

// attach returns the floor and the unused grants of the next request. The cluster forgets the
// batches below the floor, so that stays at the first grant that does not fit. The slice is valid
// until c changes.
func (c *confirmations) attach(floor uint64) (uint64, []direct.ItemID) {
	unused := c.unused
	if len(unused) > direct.MaxUnused {
		floor, unused = min(floor, unused[direct.MaxUnused].Serial), unused[:direct.MaxUnused]
	}
	c.sent, c.dueAt = max(c.sent, floor), 0
	return floor, unused
}

// acknowledge takes the floor of a request that has taken effect.
func (c *confirmations) acknowledge(floor uint64) {
	c.acknowledged, c.sent = max(c.acknowledged, floor), max(c.sent, floor)
	c.unused = slices.Delete(c.unused, 0, c.countBelow(floor))
	c.failures, c.backoff = 0, rpc.Backoff{}
}

// failed takes a request that was not answered. After Close, only refunds are worth a retry.
func (c *confirmations) failed(now time.Duration, err *rpc.Undecided, withoutItems, closed bool) {
	c.sent = c.acknowledged
	if !withoutItems {
		return
	}
	c.failures++
	c.backoff.Max = maxConfirmPause
	c.dueAt = now + c.backoff.After(err)
	if closed && len(c.unused) == 0 {
		c.discard()
	}
}

// sendAt returns the uptime at which a request without items is due, or never. If none was
// scheduled, that is earliest.
func (c *confirmations) sendAt(floor uint64, earliest time.Duration) time.Duration {
	blocked := len(c.unused) > direct.MaxUnused && c.unused[direct.MaxUnused].Serial <= c.sent
	if c.required <= c.sent || floor <= c.sent || blocked || c.failures >= maxFailures ||
		c.inFlight >= maxInFlight {
		return never
	}
	if c.dueAt == 0 {
		c.dueAt = earliest
	}
	return c.dueAt
}

// pending reports whether a confirmation is due or in flight.
func (c *confirmations) pending() bool {
	return c.required > c.acknowledged && c.failures < maxFailures
}

// hurry makes all that is not acknowledged due: it ends the backoff, and stops waiting for requests
// in flight.
func (c *confirmations) hurry() {
	c.sent, c.dueAt, c.failures, c.backoff = c.acknowledged, 0, 0, rpc.Backoff{}
}

// discard gives up confirming. The charges stay as they are.
func (c *confirmations) discard() { c.unused, c.required = nil, 0 }
