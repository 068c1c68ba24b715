package servecmd

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/gateway"
)

// outagePoll is how often a gateway that writes its budgets checks for an outage.
const outagePoll = 100 * time.Millisecond

// activateFile is prepareFile, but does without a remote cluster that is down if the file defines
// all budgets that it uses. They are then written in the background.
func (f *gatewayFlags) activateFile(
	ctx context.Context, file *gatewayFile,
) (gateway.Config, error) {
	c := f.cfg.Client
	optional := len(f.budget.endpoints) > 0 &&
		!slices.ContainsFunc(file.usedBudgets(), func(name string) bool {
			_, defined := file.definition(name)
			return !defined
		})
	writing, cancel := context.WithCancel(ctx)
	defer cancel()
	if optional {
		go cancelOnOutage(writing, c, cancel)
	}
	cfg, err := f.prepareFile(writing, file)
	switch {
	case err == nil:
	case ctx.Err() == nil && writing.Err() != nil:
		f.cfg.Logger.Warn("the cluster is down: the budgets of the file apply, and are written later")
	default:
		return cfg, err
	}
	cfg.Budgets = file.budgets.Budgets
	return cfg, c.Assume(file.budgets.Budgets, file.budgets.Keys)
}

// cancelOnOutage calls cancel once an outage has lasted for longer than an election, unless ctx
// ends first.
func cancelOnOutage(ctx context.Context, c *client.Client, cancel context.CancelFunc) {
	poll := time.NewTicker(outagePoll)
	defer poll.Stop()
	for c.Outage() < client.DefaultMaxInterruption {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
	cancel()
}
