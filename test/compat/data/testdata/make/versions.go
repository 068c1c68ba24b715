package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// The tokens of the fixture's clients. They protect nothing.
const (
	operatorToken = "fixture-operator"
	webToken      = "fixture-web"
)

// laterPolicy has the budgets of the scripted steps. Their periods outlast the recording.
const laterPolicy = `
budgets:
  - name: jobs
    key: "{key}"
    limits:
      - {metric: tokens, amount: 100, per: 1d}
  - name: platform
    limits:
      - {metric: tokens, amount: 10_000, per: 1d}
  - name: tenants
    key: "{key}"
    parent: platform
    limits:
      - {metric: tokens, amount: 100, per: 1d}
  - name: edited
    limits:
      - {metric: tokens, amount: 100, per: 1h}
      - {metric: tokens, amount: 150, per: 1d}
  - name: recreated
    limits:
      - {metric: tokens, amount: 100, per: 1h}
      - {metric: tokens, amount: 150, per: 1d}
  - name: blocked
    limits:
      - {metric: tokens, amount: 100, per: 1d}
      - {metric: calls, amount: 0, per: 1d}
`

func init() {
	for _, a := range []struct{ budget, key string }{
		{"jobs", "replace-early"}, {"jobs", "replace-late"}, {"jobs", "debt-early"},
		{"jobs", "debt-late"}, {"jobs", "blocked"}, {"tenants", "early"}, {"tenants", "late"},
		{"platform", ""}, {"edited", ""}, {"recreated", ""}, {"blocked", ""},
	} {
		var labels names
		if a.key != "" {
			labels = names{"key": a.key}
		}
		accounts = append(accounts, accountName{a.budget, labels})
	}
}

func connect(endpoints ...string) (*client.Client, error) {
	return client.New(endpoints, client.WithToken(operatorToken))
}

// useLaterVersions uses what cluster versions 2 to 6 added, and returns the leases that it leaves
// outstanding. The script runs before and after the random commands, so that a snapshot holds its
// state and the log behind the snapshot holds its commands.
func useLaterVersions(
	ctx context.Context, c *client.Client, address string,
) ([]outstanding, error) {
	if err := putAll(ctx, c, laterPolicy); err != nil {
		return nil, err
	}
	if err := errors.Join(grantAccess(ctx, c), script(ctx, c, "early")); err != nil {
		return nil, err
	}
	connection, err := grpc.NewClient(address,
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer connection.Close()
	h := &holders{api: leasedv1.NewLeasesClient(connection)}
	asWeb := metadata.AppendToOutgoingContext(ctx, wire.TokenHeader, webToken)
	if err := h.acquire(asWeb, "jobs", "", names{"key": "owned"}, []int64{10}); err != nil {
		return nil, err
	}
	h.out[0].Token = webToken
	if err := useVersion7(ctx, c, h, "early"); err != nil {
		return nil, err
	}
	if err := useVersion8(ctx, c, address, "early"); err != nil {
		return nil, err
	}
	if err := useVersion9(ctx, c, address, "early"); err != nil {
		return nil, err
	}
	if err := randomCommands(ctx, c, address); err != nil {
		return nil, err
	}
	err = errors.Join(script(ctx, c, "late"), useVersion7(ctx, c, h, "late"),
		useVersion8(ctx, c, address, "late"), useVersion9(ctx, c, address, "late"))
	return h.out, err
}

// traceLaterVersions adds reservations, debts and edited limits to a trace.
func traceLaterVersions(ctx context.Context, c *client.Client) error {
	if err := putAll(ctx, c, laterPolicy); err != nil {
		return err
	}
	return errors.Join(script(ctx, c, "early"), useVersion7(ctx, c, nil, "early"))
}

func putAll(ctx context.Context, c *client.Client, file string) error {
	budgets, err := budgetfile.Parse([]byte(file))
	if err != nil {
		return err
	}
	for _, b := range budget.ParentsFirst(budgets) {
		if _, err := c.Admin().PutBudget(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// grantAccess turns access control on. Anonymous callers keep the sessions that they opened.
func grantAccess(ctx context.Context, c *client.Client) error {
	a, err := c.Admin().GetAccess(ctx)
	if err != nil {
		return err
	}
	a.Clients = []access.Client{
		{Name: access.Everybody, Lease: []access.Scope{{Budget: "*"}}},
		{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken(operatorToken)}},
		{
			Name: "web", Tokens: []access.TokenHash{access.HashToken(webToken)},
			Lease:  []access.Scope{{Budget: "jobs", Labels: names{"key": "own*"}}},
			Change: []access.Scope{{Budget: "jobs"}}, Read: []access.Scope{{Budget: "team"}},
		},
	}
	_, err = c.Admin().PutAccess(ctx, a, false)
	return err
}

// script makes the decisions that a later version is most likely to make differently.
func script(ctx context.Context, c *client.Client, round string) error {
	s := &steps{ctx: ctx, c: c}

	key := client.WithKey("replace-" + round)
	a, b := s.reserve("jobs", 60, key), s.reserve("jobs", 40, key)
	s.replace(b, 30, key) // granted
	s.replace(a, 71, key) // denied
	s.reserve("jobs", 60, key)

	key = client.WithKey("debt-" + round)
	s.settle(s.reserve("jobs", 50, key), 20)
	s.settle(s.reserve("jobs", 10, key), 30)  // an overrun that fits
	s.settle(s.reserve("jobs", 10, key), 500) // and one that leaves a debt
	s.reserve("jobs", 1, key)
	s.settle(s.reserve("tenants", 1, client.WithKey(round)), 3_000) // the parent is charged too

	block := admin.LimitSetting{Key: "blocked", Metric: "tokens", For: time.Hour}
	_, err := c.Admin().SetLimit(ctx, "jobs", block)
	s.note(err)
	s.reserve("jobs", 1, client.WithKey("blocked"))
	s.reserve("blocked", 1)

	per := map[string]time.Duration{"early": 2 * time.Hour, "late": 3 * time.Hour}[round]
	for _, name := range []string{"edited", "recreated"} {
		s.settle(s.reserve(name, 40), 40)
		s.reserve(name, 20) // stays open
		if name == "recreated" {
			s.note(c.Admin().DeleteBudget(ctx, name))
		}
		_, err := c.Admin().PutBudget(ctx, budget.Budget{Name: name, Limits: []budget.Limit{
			{Metric: "tokens", Amount: 100, Per: per},
			{Metric: "tokens", Amount: 150, Per: 12 * per, Kind: budget.KindSliding},
		}})
		s.note(err)
		s.reserve(name, 100)
	}
	return s.err
}

// steps makes calls, and keeps the errors that are not decisions of the cluster.
type steps struct {
	ctx context.Context
	c   *client.Client
	err error
}

func (s *steps) note(err error) {
	for _, decision := range []error{
		nil, client.ErrDenied, client.ErrTooLarge, client.ErrUnknownReservation, client.ErrSettled,
		client.ErrExpired, client.ErrUnknownBudget,
	} {
		if errors.Is(err, decision) {
			return
		}
	}
	s.err = errors.Join(s.err, fmt.Errorf("step: %w", err))
}

func (s *steps) reserve(name string, n int64, opts ...client.LimiterOption) client.ReservationID {
	id := client.NewReservationID()
	_, err := s.c.Reservations().TryReserve(s.ctx, id, name, client.Cost{"tokens": n}, opts...)
	s.note(err)
	return id
}

func (s *steps) replace(old client.ReservationID, n int64, key client.LimiterOption) {
	_, err := s.c.Reservations().Replace(s.ctx, old, client.NewReservationID(), "jobs",
		client.Cost{"tokens": n}, key)
	s.note(err)
}

func (s *steps) settle(id client.ReservationID, n int64) {
	_, err := s.c.Reservations().Settle(s.ctx, id, client.Cost{"tokens": n})
	s.note(err)
}
