package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/wire"
)

// To this client, a key with an amount is a key of its own, with its own cached denial, Limiter and
// session. Only the cluster knows that all amounts of a key draw on the same accounts.

// WithAmount returns the limiter for the same key, whose requests lower the amount of the budget's
// fixed and sliding windows to n. Use it if the application knows each key's limit, and give the
// budget an amount that is at least the largest of them.
//
// All amounts of a key share one count: a request is granted only if that count then stays within
// n. Blocks, smaller overrides and the limits of ancestors still apply. The verdict is Invalid if n
// is not in 1..budget.MaxAmount, or the budget has no such window.
func (k Key) WithAmount(n int64) Key {
	key, _ := k.split()
	k.id, k.hasAmount = amounts.Join(key, budget.Credits(n)), true
	return k
}

// WithAmount returns a client whose new reservations carry an amount, as Key.WithAmount describes.
// The amount also bounds the debt of a settlement. An n of 0 stands for no amount.
func (r Reservations) WithAmount(n int64) Reservations {
	r.amount = budget.Credits(n)
	return r
}

// handleOf returns the handle with a valid id.
func (s *setup) handleOf(id string) handle {
	key, _, hasAmount := amounts.Split(id)
	return handle{setup: s, id: id, labeled: direct.HasLabels(key), hasAmount: hasAmount}
}

// split returns the key or the encoded labels, and the amount or 0.
func (k handle) split() (string, budget.Credits) {
	if !k.hasAmount {
		return k.id, 0
	}
	key, amount, _ := amounts.Split(k.id)
	return key, amount
}

// validateAmount checks the range of the key's amount, if it has one.
func (k handle) validateAmount() error {
	if _, n := k.split(); k.hasAmount && (n < 1 || n > budget.MaxAmount) {
		return fmt.Errorf("amount: is %d, must be in 1..%d", n, budget.MaxAmount)
	}
	return nil
}

// part returns the request of a direct decision for the id of a valid key. Its amounts are stored
// in buf.
func (p *directPath) part(
	id string, cost []budget.Credits, buf *[budget.MaxLimits]budget.Credits,
) direct.Part {
	key, amount, found := amounts.Split(id)
	if !found || len(cost) == 0 {
		return direct.Part{Key: key, Cost: cost}
	}
	lowered := buf[:len(cost)]
	for i := range lowered {
		if lowered[i] = 0; takesAmount(p.terms.Session, i) {
			lowered[i] = amount
		}
	}
	if !slices.Contains(lowered, amount) {
		lowered[0] = amount // the cluster explains why that is invalid
	}
	return direct.Part{Key: key, Cost: cost, Amounts: lowered}
}

// takesAmount reports whether a request's amount lowers limit i of a session.
func takesAmount(s wire.Session, i int) bool {
	return !s.Limits[i].Lasts() && (len(s.Levels) == 0 || i < s.Levels[0].Limits)
}

// lower returns a budget's terms with the account's amount, as the cluster reports them to its
// session. So a key without session sizes its requests and its share of an outage by that amount.
func (a account) lower(s wire.Session) wire.Session {
	if a.amount == 0 {
		return s
	}
	s.Limits = slices.Clone(s.Limits)
	for i := range s.Limits {
		if takesAmount(s, i) {
			s.Limits[i] = a.lowerLimit(s.Limits[i])
		}
	}
	return s
}

// lowerLimit returns a limit of the account's own budget with the account's amount.
func (a account) lowerLimit(l budget.Limit) budget.Limit {
	if a.amount != 0 && !l.Lasts() {
		l.Amount = min(l.Amount, a.amount)
	}
	return l
}

// indexLocked adds the Limiter of a key that was just opened to byAmount, if it has an amount.
func (k *KeyedLimiter) indexLocked(l *leaseCache) {
	if key, _, found := amounts.Split(l.key.id); found {
		l.ended = make(chan struct{})
		k.byAmount.Add(key, l)
	}
}

// unindexLocked reverses indexLocked for a Limiter that is over.
func (k *KeyedLimiter) unindexLocked(l *leaseCache) {
	if key, _, found := amounts.Split(l.key.id); found {
		k.byAmount.Remove(key, l)
		close(l.ended)
	}
}

// releaseOtherAmounts closes the unused Limiters that the key has for other amounts, and waits for
// them to return their credits. Those would otherwise count as used under the key's new amount. The
// caller has found no Limiter for k.
func (k handle) releaseOtherAmounts(ctx context.Context) {
	key, _ := k.split()
	others := k.keys.byAmount.Limiters(key)
	if len(others) == 0 || !k.keys.parent.takesBatches() ||
		!k.keys.byAmount.MayRelease(k.keys.table.hash(k.id), k.clock.now().Mono) {
		return
	}
	others = slices.DeleteFunc(others, func(l *leaseCache) bool {
		return l.key.id == k.id || !k.keys.giveUp(l, idleFor(0), &k.keys.forgotten)
	})
	timeout := time.NewTimer(returnTimeout)
	defer timeout.Stop()
	for _, l := range others {
		select {
		case <-l.ended:
		case <-timeout.C:
			return
		case <-ctx.Done():
			return
		}
	}
}
