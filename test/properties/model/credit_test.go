package model

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// This file has resets and credits. Their rules come from docs/guides/keys.md.

// resetReportTimeout is for how long a holder can answer a reset.
const resetReportTimeout = 5 * time.Second

// credit is what a reset or credit has added to an account.
type credit struct {
	amount int64
	at     instant
	// until is when the leases that it may have cancelled, or its fixed window, have ended.
	until time.Time
	// answered is set for a reset whose holders have all answered by then, or cannot answer. It adds
	// nothing to the bound of the admissions that begin later.
	answered time.Time
}

func (l *limit) newCredit(amount int64, now instant) credit {
	until := now.Add(l.longestLease())
	if l.hasCommonWindows() {
		until = l.windowEnd(now.Time)
	}
	return credit{amount: amount, at: now, until: until}
}

// credited returns by how much credits raise the bound of the admissions from since until now. A
// credit cancels leases whose holders may still spend them, so it also covers later admissions.
// First is when the earliest of those admissions began, or zero.
func (l *limit) credited(key string, since, first time.Time, now instant) (sum int64) {
	for _, c := range l.accounts[key].credits {
		if !c.answered.IsZero() && !first.Before(c.answered) {
			continue
		}
		from := since.Add(-l.longestLease())
		if l.isUnaligned() {
			from = l.windowEnd(now.Time).Add(-l.Per)
		}
		delay := now.delay - c.at.delay
		inherited := c.at.Before(l.created) && !c.until.Add(delay).Before(since)
		if inherited || !c.at.Add(delay).Before(from) {
			sum += c.amount
		}
	}
	return sum
}

func (w *world) reset(s step) { w.creditAccount(s, 0) }

func (w *world) credit(s step) { w.creditAccount(s, budget.Credits(s.number("gift"))) }

// creditAccount credits an account, or resets it if amount is 0, and repeats the request.
func (w *world) creditAccount(s step, amount budget.Credits) {
	p := w.policies[s.get("budget")]
	if p == nil {
		return
	}
	w.startNodes()
	key, c := accountKey(p.Budget, s.get("key")), w.operators[s.get("as")].Admin()
	target := admin.CreditTarget{Key: key, ID: fmt.Sprint("step-", len(w.Transcript))}
	if p.Template != "" {
		target.Key, target.Labels = "", labels(p.Budget, s.get("key"))
	}
	send := func(ctx context.Context) (admin.CreditResult, error) {
		if amount == 0 {
			return c.ResetAccount(ctx, p.Name, target)
		}
		target.Metric = p.limitOf(s).Metric
		if amount%2 == 1 { // the other amounts go to the longest limit
			name := p.limitOf(s).ExactSelector(p.Limits)
			target.Per, target.Kind, target.Zone = name.Per, name.Kind, name.Zone
		}
		return c.CreditAccount(ctx, p.Name, target, amount)
	}
	var result admin.CreditResult
	err := w.change(p.Name, s.get("as"), func(ctx context.Context) (_ bool, err error) {
		result, err = send(ctx)
		return err == nil, err
	})
	if err != nil {
		return
	}
	w.checkCreditedLimits(p, target, amount == 0, result)
	for _, done := range result.Limits {
		i := slices.IndexFunc(p.Limits, func(l budget.Limit) bool { return sameLimit(l, done.Limit) })
		w.addCredit(p.limits[i], key, amount, done)
	}
	w.creditRequests = append(w.creditRequests,
		creditRequest{p.Budget, target, amount, result, w.clock.now()})
	// The model's keys are stored keys, and each is another caller.
	found, _ := c.FindAccounts(w.t.Context(), p.Name, target.Key, target.Labels)
	if slices.ContainsFunc(found, func(a admin.AccountID) bool { return a.Key != key }) {
		w.violate("idempotency", nil, "key %q names the accounts %v", key, found)
	}
	again, err := send(w.t.Context())
	if !again.Repeated || !slices.Equal(again.Limits, result.Limits) {
		w.violate("idempotency", nil, "got %+v, and then %+v: %v", result, again, err)
	}
	w.changed()
}

// checkCreditedLimits checks that a reset has reached every selected limit, and a credit only the
// longest.
func (w *world) checkCreditedLimits(
	p *policy, target admin.CreditTarget, reset bool, result admin.CreditResult,
) {
	name := budget.Selector{Metric: target.Metric, Per: target.Per, Kind: target.Kind,
		Zone: target.Zone}
	var got, want []budget.LimitID
	for _, done := range result.Limits {
		got = append(got, done.Limit.ID())
	}
	for _, l := range p.Limits { // those of a metric are sorted by period
		if l.Concurrent() || !name.Matches(l.ID()) {
			continue
		}
		if !reset && len(want) > 0 && want[0].Per < l.Per {
			want = nil
		}
		want = append(want, l.ID())
	}
	if !slices.Equal(got, want) {
		w.violate("limit", nil, "%+v has reached the limits %v, want %v", target, got, want)
	}
}

// addCredit checks the effect of a credit on one limit, and puts it into the model.
func (w *world) addCredit(l *limit, key string, amount budget.Credits, done admin.LimitCredit) {
	w.note("%s/%s: credited %d, left %d", l.Metric, l.Per, done.Credited, done.Left)
	// A blocked limit stays blocked, and a restored one may be closed.
	a, open := l.accounts[key], w.restores == 0 && l.setting(key).amount > 0
	a.credits = append(a.credits, l.newCredit(int64(done.Credited), w.now()))
	switch {
	case amount > 0 && done.Credited > amount:
		w.violate("limit", nil, "a credit of %d had the effect %+v", amount, done)
	case amount > 0 && open && l.hasCommonWindows() && done.Credited < amount,
		amount == 0 && open && done.Left < l.setting(key).burst-w.mostParts(l, key):
		w.violate("accuracy", nil, "a credit of %d (0: a reset) had the effect %+v", amount, done)
	case amount == 0:
		a.cancelled = len(a.charges)
		// Exemption: an open in-memory reservation counts against the new amount, because its limiter
		// can spend the refund.
		if slices.ContainsFunc(a.requests, func(r *request) bool {
			return r.reservation != nil && !r.settled && !r.is(durable)
		}) {
			a.disturb(w.now().earliest().Add(l.recovery()))
		}
		if w.knowsAllHolders() {
			a.credits[len(a.credits)-1].answered = w.clock.now().Add(notifyTime)
		}
	}
}

// knowsAllHolders reports whether the cluster has the session of each holder, and each either
// answers a reset at once or is cut off.
func (w *world) knowsAllHolders() bool {
	for _, p := range w.processes {
		if !w.inSync(p, w.clock.now()) && (!p.isolated || w.sessionsLost) {
			return false
		}
	}
	return w.restores == 0
}

// allowLateAnswers precedes the end of a partition. A holder may then answer a recent reset, which
// cancels what it has spent in between.
func (w *world) allowLateAnswers() {
	for _, l := range w.activeLimits() {
		for _, a := range l.accounts {
			for i, c := range a.credits {
				if w.now().earliest().Sub(c.at.Time) < resetReportTimeout {
					a.credits[i].answered = time.Time{}
				}
			}
		}
	}
}
