package servecmd

import (
	"context"
	"errors"
	"sync"

	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// gatewaySync keeps the cluster's budgets in line with a gateway's file or flags.
type gatewaySync struct {
	syncer  *configsync.Syncer
	inUse   configsync.Version
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// storeBudgets writes a version of the gateway's budgets to the cluster. If ctx is cancelled, the
// write continues in the background. Calls must not overlap.
func (f *gatewayFlags) storeBudgets(ctx context.Context, v configsync.Version) error {
	isFirst := f.budgetSync == nil
	if isFirst {
		// The budgets of a remote cluster may have other users.
		isGuest := len(f.budget.endpoints) > 0
		f.budgetSync = &gatewaySync{inUse: v,
			syncer: configsync.NewForGateway(f.cfg.Client.Admin(), isGuest, f.cfg.Logger)}
	}
	s := f.budgetSync
	s.syncer.Offer(v)
	err := s.syncer.Store(ctx)
	for errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = s.syncer.Store(ctx) // a report of claims times out long before ctx does
	}
	if isFirst {
		var background context.Context
		background, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
		s.running.Go(func() { s.syncer.Run(background) })
	}
	switch {
	case f.gateway == nil: // the gateway is starting
		if !s.syncer.PreventsStart(err) {
			err = nil
		}
	case err == nil || errors.Is(ctx.Err(), context.Canceled):
		s.inUse = v
	default:
		s.syncer.Offer(s.inUse) // the reload fails as a whole
	}
	if _, ok := errors.AsType[plan.FileError](err); ok {
		return cli.UsageErrorf("%w", err)
	}
	return err
}

// close stops the synchronization. s may be nil.
func (s *gatewaySync) close() {
	if s != nil {
		s.cancel()
		s.running.Wait()
		s.syncer.Close()
	}
}

// storeFlags writes the budget of --rpm and --tpm, if either is set.
func (f *gatewayFlags) storeFlags(ctx context.Context) error {
	v, isSet := f.budget.fromFlags(f.cfg.Each.Template())
	if !isSet {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cli.DefaultTimeout)
	defer cancel()
	return f.storeBudgets(ctx, v)
}
