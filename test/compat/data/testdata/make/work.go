package main

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/transport/leasedv1"
)

// policy has limits of every kind, aligned ones, keys, parents, weights, sharing and rules.
const policy = `
budgets:
  - name: org
    key: "{org}"
    limits:
      - {metric: tokens, amount: 9_000_000, align: month, zone: Europe/Berlin}
      - {metric: tokens, amount: 600_000, per: 1d}
  - name: team
    key: "{org}/{team}"
    parent: org
    limits:
      - {metric: calls, amount: 1_000, per: 1h, kind: bucket, burst: 5_000}
      - {metric: tokens, amount: 30_000, per: 1h}
      - {metric: tokens, amount: 90_000, per: 2h, kind: sliding, slots: 4}
    weights:
      tokens: {input_tokens: 1, output_tokens: 5}
    sharing: {by: user, weights: {batch: 2}, guaranteed: {web: 20}, reserved: 10}
    degraded: {share: 20}
    unlimited: [hits]
  - name: workers
    limits:
      - {metric: workers, amount: 20, per: 5m, kind: slots}
  - name: strict
    limits:
      - {metric: calls, amount: 500, align: day, zone: America/New_York}
    mode: strict
  - name: users
    keyed: true
    limits:
      - {metric: calls, amount: 100, per: 10h}
  - name: gone
    limits:
      - {metric: calls, amount: 100, per: 1h}
`

type names = map[string]string

type accountName struct {
	budget string
	labels names
}

// accounts are read at the end.
var accounts = []accountName{
	{"org", names{"org": "acme"}},
	{"org", names{"org": "globex"}},
	{"team", names{"org": "acme", "team": "web"}},
	{"team", names{"org": "globex", "team": "data"}},
	{"workers", nil},
	{"strict", nil},
	{"users", names{"key": "ada"}},
	{"users", names{"key": "bob"}},
	{"users", names{"key": "user-7"}},
	{"users", names{"key": "nobody"}},
}

// lease has leases granted under every limit, gives some back, and changes the budgets while the
// others are out. It returns those.
func lease(ctx context.Context, c *client.Client, address string) ([]outstanding, error) {
	if err := putAll(ctx, c, policy); err != nil {
		return nil, err
	}
	connection, err := grpc.NewClient(address,
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer connection.Close()
	h := &holders{api: leasedv1.NewLeasesClient(connection)}
	for _, s := range []struct {
		budget, priority string
		labels           names
		amounts          []int64 // of each limit, the parent's last
	}{
		{"team", "high", names{"org": "acme", "team": "web", "user": "web"},
			[]int64{20, 100, 100, 100, 100}},
		{"team", "", names{"org": "acme", "team": "web", "user": "batch"},
			[]int64{5, 300, 300, 300, 300}},
		{"team", "low", names{"org": "globex", "team": "data"}, []int64{7, 10, 10, 10, 10}},
		{"workers", "", nil, []int64{3}},
		{"workers", "", nil, []int64{4}},
		{"strict", "", nil, []int64{9}},
		{"users", "", names{"key": "ada"}, []int64{30}},
		{"users", "", names{"key": "bob"}, []int64{40}},
		{"gone", "", nil, []int64{50}},
	} {
		if err := h.acquire(ctx, s.budget, s.priority, s.labels, s.amounts); err != nil {
			return nil, fmt.Errorf("%s: %w", s.budget, err)
		}
	}
	h.out = h.out[:len(h.out)-1] // the last one goes with its budget
	for i := range 75 {          // two entries each: enough for snapshots
		key := names{"key": fmt.Sprint("user-", i%20)}
		if err := h.acquire(ctx, "users", "", key, []int64{1}); err != nil {
			return nil, err
		}
	}
	if err := h.giveBack(ctx, 10); err != nil {
		return nil, err
	}
	if err := change(ctx, c); err != nil {
		return nil, err
	}
	later, err := useLaterVersions(ctx, c, address)
	return append(h.out, later...), err
}

// change sets limits, corrects a budget and deletes one.
func change(ctx context.Context, c *client.Client) error {
	for _, s := range []admin.LimitSetting{
		{Metric: "calls", Amount: 150, For: 24 * time.Hour},
		{Key: "ada", Metric: "calls", Amount: 500},
		{Key: "bob", Metric: "calls", Amount: 20, For: time.Hour},
	} {
		if _, err := c.Admin().SetLimit(ctx, "users", s); err != nil {
			return err
		}
	}
	bucket := admin.LimitSetting{Metric: "calls", Amount: 2_000, Burst: 6_000}
	if _, err := c.Admin().SetLimit(ctx, "team", bucket); err != nil {
		return err
	}
	_, err := c.Admin().PatchBudget(ctx, "workers", func(b *budget.Budget) error {
		b.Limits[0].Amount = 15
		return nil
	})
	if err != nil {
		return err
	}
	return c.Admin().DeleteBudget(ctx, "gone")
}

// holders are sessions that hold leases.
type holders struct {
	api leasedv1.LeasesClient
	out []outstanding
}

func (h *holders) acquire(
	ctx context.Context, name, priority string, labels names, amounts []int64,
) error {
	opened, err := h.api.OpenSession(ctx, &leasedv1.OpenSessionRequest{
		Budget: name, Labels: labels, Priority: priority,
	})
	if err != nil {
		return err
	}
	request := &leasedv1.AcquireRequest{
		Session: opened.GetSession(), Seq: 1, Revision: opened.GetRevision(),
	}
	for i, n := range amounts {
		request.Asks = append(request.Asks, &leasedv1.Ask{Limit: uint32(i), Need: n, Want: n})
	}
	answer, err := h.api.Acquire(ctx, request)
	if err != nil {
		return err
	}
	if len(answer.GetGrants()) != len(amounts) {
		return fmt.Errorf("not granted: %v", answer)
	}
	for _, g := range answer.GetGrants() {
		h.out = append(h.out, outstanding{
			Session: opened.GetSession(), Lease: g.GetLease(), Window: g.GetWindow(),
			Amount: g.GetAmount(),
		})
	}
	return nil
}

// giveBack returns the last n leases and ends their sessions.
func (h *holders) giveBack(ctx context.Context, n int) error {
	for _, l := range h.out[len(h.out)-n:] {
		answer, err := h.api.Return(ctx, &leasedv1.ReturnRequest{
			Session: l.Session, Close: true,
			Returns: []*leasedv1.Return{{Lease: l.Lease, Window: l.Window, Amount: l.Amount}},
		})
		if err != nil {
			return err
		}
		if answer.GetTaken()[0] != l.Amount {
			return fmt.Errorf("%+v is taken as %v", l, answer)
		}
	}
	h.out = h.out[:len(h.out)-n]
	return nil
}
