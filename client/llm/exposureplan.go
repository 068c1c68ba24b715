package llm

import (
	"bytes"
	"io"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/internal/websocket"
)

// plan is what a request reserves and how its body changes.
type plan struct {
	// usage is reserved. Unlike the estimate, it can include a margin, which is never charged.
	usage dialect.Usage
	// capEdit adds usage.Output to the request as its cap. It is zero unless the mode is
	// OvershootHard.
	capEdit dialect.Edit
}

// uncappableError means that OvershootHard cannot add a cap to a request.
type uncappableError struct{ error }

// setPlan chooses the plan that the overshoot mode and the accounts' limits allow.
func (c *metered) setPlan() error {
	p, err := c.choosePlan()
	c.adopt(p)
	return err
}

func (c *metered) adopt(p plan) {
	c.plan = p
	if !p.capEdit.IsZero() { // the provider treats the added cap as the caller's
		c.estimate.Output = min(c.estimate.Typical, p.usage.Output)
		if c.transport.dialect().Charge.CapAhead {
			c.estimate.Output = p.usage.Output
		}
	}
}

// fit reduces an account's cost after it exceeded a limit, and reports whether it did. It does not
// if the excess is certain: an estimate is never a reason to reject a request.
func (c *metered) fit(a *account, excess *client.TooLargeError) bool {
	if excess.Metric == dialect.Requests && c.estimate.Requests > int64(excess.Amount) {
		return false // a batch has more items than the provider accepts
	}
	if c.transport.Overshoot == OvershootHard && c.request.Cappable() &&
		c.costOf(a, dialect.Usage{Output: c.request.MaxOutput})[excess.Metric] > int64(excess.Amount) {
		return false
	}
	// The limit may have been unknown or larger when the plan was chosen.
	a.status.Limits = a.limiter.Status().Limits
	if p, err := c.choosePlan(); err == nil && p.usage.Output < c.plan.usage.Output {
		c.adopt(p)
		return c.estimateCost(a) == nil
	}
	return a.clamp(excess)
}

// costOf returns what a usage would draw on an account. A missing price is reported by
// estimateCost.
func (c *metered) costOf(a *account, u dialect.Usage) client.Cost {
	var price int64
	if a.has(dialect.Microdollars) {
		price, _ = c.price(u)
	}
	return c.cost(a, u, price)
}

// capFrames returns the frames of a WebSocket event with the plan's cap.
func (c *metered) capFrames(frames []byte) []byte {
	if c.plan.capEdit.IsZero() {
		return frames
	}
	text, _ := io.ReadAll(c.plan.capEdit.Apply(bytes.NewReader(websocket.Text(frames)))) // in memory
	return websocket.Replace(frames, text)
}
