package main

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/transport/leasedv1"
)

// customers is the budget with plans, key settings, credits and debts.
const customers = "customers"

const version7Policy = `
budgets:
  - name: customers
    keyed: true
    history: {hours: 72, days: 400, keys: 5000}
    limits:
      - {metric: tokens, amount: 100, per: 1d}
      - {metric: calls, amount: 50, per: 10d, kind: bucket, burst: 50}
      - {metric: images, amount: 40, per: 1d, kind: sliding}
    plans:
      free: []
      pro: [{metric: tokens, amount: 5_000}, {metric: calls, amount: 500, burst: 200}]
`

func init() {
	for _, key := range []string{"pro", "override", "blocked", "credited", "reset", "debt", "busy"} {
		for _, round := range []string{"-early", "-late"} {
			accounts = append(accounts, accountName{customers, names{"key": key + round}})
		}
	}
}

// version7State is what a cluster reports of the state that cluster version 7 added.
type version7State struct {
	Keys        []budget.KeySettings `json:"keys"`
	Daily       []admin.UsageRow     `json:"daily"`
	Hourly      []admin.UsageRow     `json:"hourly"`
	Audit       []admin.AuditRecord  `json:"audit"`
	VirtualKeys []access.VirtualKey  `json:"virtual_keys"`
	Access      []access.Client      `json:"access"`
	// Credits were made with an id, so a repeated call must return the same result.
	Credits []credit `json:"credits"`
	// Debts are still owed. Each has the result of resetting another key with the same history.
	Debts []credit `json:"debts"`
}

// credit is a credit, or a reset if Amount is 0, and its result.
type credit struct {
	Target admin.CreditTarget  `json:"target"`
	Amount budget.Credits      `json:"amount"`
	Limits []admin.LimitCredit `json:"limits"`
}

// credited has the credits and debts of each cluster, by its client.
var credited = map[*client.Client]*version7State{}

// useVersion7 uses what cluster version 7 added. Unless h is nil, it leaves a timed lease in h.
func useVersion7(ctx context.Context, c *client.Client, h *holders, round string) error {
	if err := putAll(ctx, c, version7Policy); err != nil {
		return err
	}
	if credited[c] == nil {
		credited[c] = &version7State{}
	}
	return errors.Join(setKeys(ctx, c, round), useKeyed(ctx, c, round), creditKeys(ctx, c, round),
		createVirtualKeys(ctx, c, round), grantCredit(ctx, c, round), timedLease(ctx, h, round))
}

func setKeys(ctx context.Context, c *client.Client, round string) error {
	override := func(metric string, amount budget.Credits, d time.Duration) budget.KeyOverride {
		return budget.KeyOverride{LimitAmount: budget.LimitAmount{Metric: metric, Amount: amount}, For: d}
	}
	_, err := c.Admin().SetKeys(ctx, customers, []budget.KeySettings{
		{Key: "pro-" + round, Plan: "pro"},
		{Key: "override-" + round, Plan: "free", Overrides: []budget.KeyOverride{
			override("tokens", 700, 0), override("images", 0, 48*time.Hour),
		}},
		{Key: "blocked-" + round, Blocked: true},
		{Key: "suspended-" + round, Plan: "pro", Blocked: true, BlockedFor: 48 * time.Hour},
	}, admin.SetKeysOptions{})
	s := &steps{ctx: ctx, c: c, err: err}
	s.settle(s.reserve(customers, 3_000, client.WithKey("pro-"+round)), 2_500)
	s.reserve(customers, 600, client.WithKey("override-"+round)) // stays open
	return s.err
}

// useKeyed admits requests through a parent session.
func useKeyed(ctx context.Context, c *client.Client, round string) error {
	k, err := c.Keyed(ctx, customers)
	if err != nil {
		return err
	}
	for range 3 {
		cost := client.Cost{"tokens": 7, "calls": 1, "images": 2}
		err = errors.Join(err, k.For("busy-"+round).WaitCost(ctx, cost))
	}
	return errors.Join(err, k.Close(ctx))
}

func creditKeys(ctx context.Context, c *client.Client, round string) error {
	s, state, key := &steps{ctx: ctx, c: c}, credited[c], "credited-"+round
	for _, one := range []credit{
		{Target: admin.CreditTarget{Key: key, Metric: "tokens", ID: "invoice"}, Amount: 250},
		{Target: admin.CreditTarget{Key: key, Metric: "images", ID: "refund"}, Amount: 5},
		{Target: admin.CreditTarget{Key: "reset-" + round, ID: "ticket"}},
	} {
		id, cost := client.NewReservationID(), client.Cost{"tokens": 30, "calls": 10, "images": 8}
		_, err := c.Reservations().TryReserve(ctx, id, customers, cost, client.WithKey(one.Target.Key))
		s.note(err)
		_, err = c.Reservations().Settle(ctx, id, cost)
		s.note(err)
		var result admin.CreditResult
		if one.Amount == 0 {
			result, err = c.Admin().ResetAccount(ctx, customers, one.Target)
		} else {
			result, err = c.Admin().CreditAccount(ctx, customers, one.Target, one.Amount)
		}
		s.note(err)
		one.Limits = result.Limits
		state.Credits = append(state.Credits, one)
	}
	for _, key := range []string{"debt-", "forgiven-"} {
		s.settle(s.reserve(customers, 10, client.WithKey(key+round)), 260)
	}
	target := admin.CreditTarget{Key: "forgiven-" + round, Metric: "tokens"}
	result, err := c.Admin().ResetAccount(ctx, customers, target)
	s.note(err)
	target.Key = "debt-" + round
	state.Debts = append(state.Debts, credit{Target: target, Limits: result.Limits})
	return s.err
}

func createVirtualKeys(ctx context.Context, c *client.Client, round string) error {
	kept, _ := admin.NewVirtualKey("kept-" + round)
	kept.Labels, kept.Models = names{"team": "web"}, []string{"small-*"}
	kept.ExpiresUnix, kept.LowPriority, kept.AllowFiles, kept.AllowBatches = 1<<33, true, true, true
	revoked, _ := admin.NewVirtualKey("revoked-" + round)
	return errors.Join(c.Admin().CreateVirtualKeys(ctx, []access.VirtualKey{kept, revoked}, nil),
		c.Admin().RevokeVirtualKeys(ctx, revoked.Hash))
}

// grantCredit adds a client with the credit permission, if access control is on.
func grantCredit(ctx context.Context, c *client.Client, round string) error {
	a, err := c.Admin().GetAccess(ctx)
	if err != nil || len(a.Clients) == 0 {
		return err
	}
	a.Clients = append(a.Clients,
		access.Client{Name: "support-" + round, Credit: []access.Scope{{Budget: customers}}})
	_, err = c.Admin().PutAccess(ctx, a, false)
	return err
}

// timedLease acquires a lease of the sliding limit that has its own expiry.
func timedLease(ctx context.Context, h *holders, round string) error {
	if h == nil {
		return nil
	}
	opened, err := h.api.OpenSession(ctx, &leasedv1.OpenSessionRequest{
		Budget: customers, Labels: names{"key": "timed-" + round},
	})
	if err != nil {
		return err
	}
	const images = 1 // limits are in the order of their metrics
	response, err := h.api.Acquire(ctx, &leasedv1.AcquireRequest{
		Session: opened.GetSession(), Seq: 1, Revision: opened.GetRevision(),
		Asks: []*leasedv1.Ask{{Limit: images, Need: 4, Want: 4, TtlNanos: int64(time.Hour)}},
	})
	if err != nil || len(response.GetGrants()) != 1 {
		return errors.Join(errors.New("the timed lease was not granted"), err)
	}
	g := response.GetGrants()[0]
	h.out = append(h.out, outstanding{
		Session: opened.GetSession(), Lease: g.GetLease(), Window: g.GetWindow(), Amount: g.GetAmount(),
	})
	return nil
}

func readVersion7(ctx context.Context, c *client.Client) (*version7State, error) {
	a, state := c.Admin(), credited[c]
	for key, err := range a.Keys(ctx, customers) {
		if err != nil {
			return nil, err
		}
		state.Keys = append(state.Keys, key)
	}
	daily, dailyErr := a.Usage(ctx, customers, admin.UsageQuery{})
	hourly, hourlyErr := a.Usage(ctx, customers, admin.UsageQuery{Hourly: true})
	audit, auditErr := a.Audit(ctx, admin.AuditQuery{})
	virtualKeys, keysErr := a.VirtualKeys(ctx, nil)
	policy, accessErr := a.GetAccess(ctx)
	state.Daily, state.Hourly, state.Audit = daily.Rows, hourly.Rows, audit
	state.VirtualKeys, state.Access = virtualKeys, policy.Clients
	return state, errors.Join(dailyErr, hourlyErr, auditErr, keysErr, accessErr)
}
