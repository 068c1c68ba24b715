package gatewayserver

import (
	"context"
	"errors"
	"sync"

	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admin/plan"
)

// budgetSync keeps the cluster's budgets in line with a gateway's file or flags.
type budgetSync struct {
	syncer  *configsync.Syncer
	inUse   configsync.Version
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// storeBudgets writes a version of the gateway's budgets to the cluster. If ctx is cancelled, the
// write continues in the background. Calls must not overlap.
func (s *Server) storeBudgets(ctx context.Context, v configsync.Version) error {
	isFirst := s.budgetSync == nil
	if isFirst {
		s.budgetSync = &budgetSync{inUse: v,
			syncer: configsync.NewForGateway(s.cfg.Gateway.Client.Admin(), s.log)}
		s.budgetSync.syncer.Source = s.cfg.Source
	}
	b := s.budgetSync
	b.syncer.Offer(v)
	err := b.syncer.Store(ctx)
	for errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = b.syncer.Store(ctx) // a report of claims times out long before ctx does
	}
	if isFirst {
		var background context.Context
		background, b.cancel = context.WithCancel(context.WithoutCancel(ctx))
		b.running.Go(func() { b.syncer.Run(background) })
	}
	switch {
	case s.gateway == nil: // the gateway is starting
		// Flags cannot be reloaded, so a gateway fails to start if the cluster rejects them.
		ignoresFlags := v.Name != "" && !configsync.IsTemporary(err)
		if !b.syncer.PreventsStart(err) && !ignoresFlags {
			err = nil
		}
	case err == nil || errors.Is(ctx.Err(), context.Canceled):
		b.inUse = v
	default:
		b.syncer.Offer(b.inUse) // the reload fails as a whole
	}
	if _, ok := errors.AsType[plan.FileError](err); ok {
		return invalidf("%w", err)
	}
	return err
}

// close stops the synchronization. b may be nil.
func (b *budgetSync) close() {
	if b != nil {
		b.cancel()
		b.running.Wait()
		b.syncer.Close()
	}
}
