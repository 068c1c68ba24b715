package metering

import (
	"context"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/internal/cost"
)

// Money is reserved and recorded in the spend ledger (package wallet), and all other metrics in the
// limiter.

// usesLedger reports whether the account's money is in the spend ledger.
func (a *account) usesLedger() bool { return a.wallet != nil }

// setStatus sets the account's status, and its wallet if the budget has money or may have.
func (a *account) setStatus(status client.Status) {
	a.status, a.wallet = status, nil
	l, ours := a.limiter.(internalapi.Accessor)
	if ours && (a.has(dialect.Microdollars) || len(status.Names) == 0) {
		a.internal = l.Internal()
		a.wallet = a.internal.Wallet()
	}
}

// reserve reserves the account's money and its other costs, or neither.
func (a *account) reserve(ctx context.Context, wait bool) (err error) {
	if err := a.reserveFunds(ctx, wait); err != nil {
		return err
	}
	if a.onlyFunds() && a.money.Amount > 0 { // the spend ledger sees every level, and its blocks
		ctx = cost.AlreadyAdmitted(ctx)
	} else if a.background {
		a.hold = deferred.NewHold()
		ctx = a.hold.Context(ctx)
	}
	if wait {
		a.reservation, err = a.limiter.Reserve(ctx, a.cost)
	} else {
		a.reservation, err = a.tryReserve(ctx, a.cost)
	}
	if err != nil {
		a.funds.Cancel()
	} else if a.prepareShadow(); a.onlyFunds() {
		a.reservation.Cancel() // it holds nothing, and would expire during a long stream
	}
	return err
}

// onlyFunds reports whether the spend ledger has all that the request has reserved, as it does
// for the payer of a batch job.
func (a *account) onlyFunds() bool {
	return a.funds != nil && (len(a.status.Names) == 1 || a.quote != nil && !a.background)
}

// reserveFunds sets a.funds, which is nil if the account does not use the ledger.
func (a *account) reserveFunds(ctx context.Context, wait bool) (err error) {
	switch a.funds = nil; {
	case !a.usesLedger():
	case a.money.Amount == 0:
		a.funds = a.wallet.Unreserved(0)
	default:
		a.money.Wait = wait
		a.funds, err = a.wallet.Reserve(ctx, a.money)
	}
	return err
}

// renewFunds reserves money again if the request has waited for other limits for so long that the
// budget's period may have ended. It reports whether all accounts have current funds.
func (m *meter) renewFunds(ctx context.Context) bool {
	for _, a := range m.accounts {
		if !a.funds.Begin() {
			if a.funds.Cancel(); a.reserveFunds(ctx, false) != nil || a.funds == nil {
				return false
			}
		}
	}
	return true
}

// settleFunds records the request's price in the spend ledger. If priced is false, it records what
// was reserved. It returns the largest charge.
func (m *meter) settleFunds(price int64, priced, estimated bool) deferred.Charge {
	charge := deferred.Charge{Microdollars: price, Estimated: estimated}
	for _, a := range m.accounts {
		a.recordShadow(price, priced)
	}
	for _, accounts := range [][]*account{m.accounts, m.refunded} {
		for _, a := range accounts {
			if priced {
				a.funds.Settle(price, estimated)
			} else if a.funds != nil {
				a.funds.Settle(a.funds.Amount(), estimated)
				charge.Microdollars = max(charge.Microdollars, a.funds.Amount())
			}
		}
	}
	return charge
}

// unbilled reports whether an attempt has failed over after an error that came before any content.
// Providers do not bill the input that they may have announced by then.
func (m *meter) unbilled() bool {
	return m.failedOver && m.answer != nil && m.answer.FailedWithoutUsage()
}
