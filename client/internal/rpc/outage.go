package rpc

import (
	"context"
	"errors"

	"github.com/leased-io/leased/transport/leasedv1"
)

// Attempt makes a call at the node that is most likely to decide it, once, within the call timeout.
// It returns nil, a *Refusal, an *Undecided or ErrClosed, and reports that to Config.Detector.
func (c *Cluster) Attempt(ctx context.Context, call func(context.Context, *Node) error) error {
	if c.detector == nil || ctx.Err() != nil {
		return c.attempt(ctx, call)
	}
	a, askedStatus := c.detector.Begin(), false
	err := c.attempt(ctx, func(ctx context.Context, node *Node) error {
		err := call(ctx, node)
		askedStatus = node.askedStatus
		return err
	})
	switch undecided, failed := errors.AsType[*Undecided](err); {
	case errors.Is(err, ErrClosed):
		c.detector.Abandoned(a)
	case !failed && (askedStatus || errors.Is(err, ErrInvalid)): // these need no leader
		c.detector.Abandoned(a)
	case !failed, undecided.Full: // which says nothing about other budgets
		c.detector.Responded(a, nil)
	case undecided.Busy:
		c.detector.Responded(a, err)
	case isOver(ctx):
		c.detector.Abandoned(a)
	default:
		c.detector.Failed(a, err)
	}
	return err
}

// CallInBackground is Call without the Detector, for a call that must not affect any decision.
func (c *Cluster) CallInBackground(
	ctx context.Context, call func(context.Context, *Node) error,
) error {
	return c.retry(ctx, func(ctx context.Context) error { return c.attempt(ctx, call) })
}

// Probe makes one attempt to read a budget, which needs a leader with a quorum and writes nothing.
// The name must be well-formed.
func (c *Cluster) Probe(budget string) {
	// The Detector takes the outcome, for which a refusal is as good as the budget.
	_ = c.Attempt(context.Background(), func(ctx context.Context, node *Node) error {
		_, err := node.Budgets().GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: budget})
		return err
	})
}
