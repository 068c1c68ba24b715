package servecmd

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/gateway"
)

const (
	// outagePoll is how often a gateway that writes its budgets checks for an outage.
	outagePoll = 100 * time.Millisecond
	// rewriteInterval is how often it checks whether it can write those that an outage has kept back.
	rewriteInterval = time.Second
)

// activateFile is prepareFile, but does without a remote cluster that is down if the file defines
// all budgets that it uses. writeDeferred then writes them later.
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
		f.deferred = nil
	case ctx.Err() == nil && writing.Err() != nil:
		f.deferred = file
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

// writeDeferred writes the budgets that an outage has kept back, once it is over.
func (f *gatewayFlags) writeDeferred(ctx context.Context) {
	file := f.deferred
	if file == nil || f.cfg.Client.Outage() > 0 {
		return
	}
	f.deferred = nil
	if err := f.applyFile(ctx, file); err != nil && ctx.Err() == nil {
		f.cfg.Logger.Error("cannot write the budgets of the file: reload to retry", "error", err)
	}
}
