package spendwatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

const (
	// checkInterval is the pause between checks. Each further page of accounts adds as much again,
	// because the leader scans the whole budget for a page.
	checkInterval = 10 * time.Second
	checkTimeout  = 30 * time.Second
	pageSize      = 5000
	// maxAccounts bounds the accounts that are checked in one budget, and the remembered warnings.
	maxAccounts = 100_000
)

var errTooManyAccounts = errors.New("only the first 100,000 accounts of a budget are checked")

// Alerter finds the accounts whose spend has reached a share of their limit. It logs each of them
// once per period, and exports their number as a Prometheus metric.
type Alerter struct {
	cluster Cluster
	log     *slog.Logger
	// firing has the alerts by budget. A check replaces the map.
	firing atomic.Pointer[map[string][]alert]

	// Only Run uses these fields.
	quietUntil map[warning]time.Time
	failing    bool
	extraPages int // of the last check
}

// limitID identifies one limit of one account.
type limitID struct{ budget, account, kind, per string }

type alert struct {
	limitID
	ratio float64 // of spend to limit
}

// warning identifies a log entry. An account is logged again if its threshold has changed.
type warning struct {
	limitID
	threshold budget.Credits
	window    budget.Window // 0 unless the limit is a fixed window
}

// NewAlerter returns an alerter, which does nothing until Run is called.
func NewAlerter(c Cluster, log *slog.Logger) *Alerter {
	a := &Alerter{cluster: c, log: log, quietUntil: map[warning]time.Time{}}
	a.firing.Store(&map[string][]alert{})
	return a
}

// Run checks budgets and their ancestors until ctx ends. Before each check it calls config for the
// budgets and the threshold, which is in 1..100 unless there are no budgets.
func (a *Alerter) Run(ctx context.Context, config func() (budgets []string, percent int)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(1+a.extraPages) * checkInterval):
		}
		budgets, percent := config()
		err := a.check(ctx, budgets, percent)
		if err != nil && !a.failing && ctx.Err() == nil {
			a.log.Warn("cannot check all budgets for spend alerts", "error", err)
		}
		a.failing = err != nil
	}
}

// check replaces the alerts. Budgets that it cannot read keep theirs, so that an outage resolves no
// alert.
func (a *Alerter) check(ctx context.Context, names []string, percent int) (failed error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	now, firing := time.Now(), map[string][]alert{}
	maps.DeleteFunc(a.quietUntil, func(_ warning, until time.Time) bool { return now.After(until) })
	a.extraPages = 0
	for _, name := range names {
		budgets, err := readDollarBudgets(ctx, a.cluster, name)
		if !errors.Is(err, admin.ErrUnknownBudget) {
			failed = errors.Join(failed, err)
		}
		for _, b := range budgets {
			if _, checked := firing[b.Budget.Name]; checked {
				continue
			}
			alerts, err := a.checkBudget(ctx, b, percent)
			if err == nil || errors.Is(err, errTooManyAccounts) {
				firing[b.Budget.Name] = alerts
			}
			failed = errors.Join(failed, err)
		}
	}
	for name, alerts := range *a.firing.Load() {
		if _, checked := firing[name]; !checked && failed != nil {
			firing[name] = alerts
		}
	}
	a.firing.Store(&firing)
	return failed
}

// checkBudget reads all accounts, not only the top spenders: plans and overrides give each account
// its own limit.
func (a *Alerter) checkBudget(
	ctx context.Context, b dollarBudget, percent int,
) (alerts []alert, _ error) {
	q := admin.AccountQuery{PageSize: pageSize}
	for range maxAccounts / pageSize {
		page, err := a.cluster.Accounts(ctx, b.Budget.Name, q)
		if err != nil {
			return nil, err
		}
		for _, account := range page.Accounts {
			for i, l := range account.Limits {
				status, ok := b.statusOf(i, l)
				threshold := (l.Amount*budget.Credits(percent) + 99) / 100 // amounts have 53 bits
				if !ok || l.Amount == 0 || spent(l) < threshold {
					continue
				}
				per := status.Limit.ID().Period() + status.Limit.ZoneSuffix(b.Budget.Limits)
				id := limitID{b.Budget.Name, account.Key, string(l.Kind), per}
				alerts = append(alerts, alert{id, float64(spent(l)) / float64(l.Amount)})
				w, quiet := warning{limitID: id, threshold: threshold}, l.Per
				if l.Kind == budget.KindWindow && !status.Limit.FirstHit {
					w.window, quiet = status.Window, status.EndsIn+l.Per // an outage can delay its end
				}
				a.warn(w, l, b.readAt.Add(quiet), b.Budget.Mode)
			}
		}
		if q.Cursor = page.Next; q.Cursor == "" {
			return alerts, nil
		}
		a.extraPages++
	}
	return alerts, errTooManyAccounts
}

func (a *Alerter) warn(w warning, l admin.AccountLimit, quietUntil time.Time, mode budget.Mode) {
	if _, quiet := a.quietUntil[w]; quiet || len(a.quietUntil) >= maxAccounts {
		return
	}
	a.quietUntil[w] = quietUntil
	log := a.log
	if mode == budget.ModeShadow {
		log = log.With("shadow", true)
	}
	log.Warn("spend has reached the alert threshold", "budget", w.budget, "account", w.account,
		"per", w.per, "spent", money.Format(int64(spent(l))),
		"threshold", money.Format(int64(w.threshold)), "limit", money.Format(int64(l.Amount)))
}
