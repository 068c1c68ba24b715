package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/transport/leasedv1"
)

// version9Policy is applied by the release's command, which records itself as the source.
const version9Policy = `
budgets:
  - name: callers
    keyed: true
    default_metric: tokens
    limits: [{metric: calls, amount: 10, per: 1d}, {metric: tokens, amount: 100, per: 1d}]
    plans: {pro: [{metric: tokens, amount: 500}]}
    keys:
      203.0.113.0/24: {blocked: true}
      198.51.100.7: {plan: pro}
      "2001:db8::1": {limits: [{metric: tokens, amount: 300}]}
  - {name: shadow-parent, mode: shadow, limits: [{metric: tokens, amount: 10, per: 1d}]}
  - name: enforced-child
    parent: shadow-parent
    keyed: true
    limits: [{metric: tokens, amount: 100, per: 1d}]
  - name: shadow-child
    parent: platform
    keyed: true
    mode: shadow
    limits: [{metric: tokens, amount: 10, per: 1d}]
`

// dailyPolicy has the budget whose usage history spans several local days.
const dailyPolicy = `budgets: [{name: daily, keyed: true,
  limits: [{metric: tokens, amount: 100, align: day, zone: Asia/Kolkata}]}]`

// callers are accounts that have the settings of another name, or of a network.
var callers = []string{"203.0.113.9", "%2:203.0.113.9", "%2:198.51.100.7", "2001:db8::/64"}

// version9State is what a cluster reports of the state that cluster version 9 added.
type version9State struct {
	Callers    map[string]admin.ResolvedKey `json:"callers"`
	KeyRecords []budget.KeySettings         `json:"key_records"`
	LocalDays  []admin.UsageRow             `json:"local_days"`
	// Accounts has every account of each budget of this file and of edits.go.
	Accounts map[string][]admin.Account `json:"accounts"`
	// Reservations and Leases are open. Settled has the accounts after a restart, once each
	// reservation has been settled with one token, and each lease returned.
	Reservations []client.ReservationID     `json:"reservations"`
	Leases       []outstanding              `json:"leases"`
	Settled      map[string][]admin.Account `json:"settled,omitempty"`
}

// held has the open reservations and leases of each cluster, by its client.
var held = map[*client.Client]*version9State{}

// usePastDays leaves finished days in the usage history. It moves the clocks to the present.
func usePastDays(ctx context.Context, address string, clock *clocks) error {
	for day := range int64(pastDays) {
		c, err := connect(address)
		if err != nil {
			return err
		}
		s := &steps{ctx: ctx, c: c, err: putAll(ctx, c, dailyPolicy)}
		for _, key := range []string{"early", fmt.Sprint("day-", day)} {
			s.settle(s.reserve("daily", 50, client.WithKey(key)), 10+day)
		}
		if err := errors.Join(s.err, c.Close(ctx)); err != nil {
			return err
		}
		clock.skipped.Add(int64(24 * time.Hour))
	}
	return nil
}

// useVersion9 uses what cluster version 9 added.
func useVersion9(ctx context.Context, c *client.Client, address, round string) error {
	apply := exec.Command(binary, "budget", "apply", "-f", "-", "--endpoints", address)
	apply.Stdin = strings.NewReader(version9Policy)
	apply.Env = append(os.Environ(), "LEASED_TOKEN="+operatorToken)
	if out, err := apply.CombinedOutput(); err != nil {
		return fmt.Errorf("apply: %w: %s", err, out)
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	s := &steps{ctx: ctx, c: c, err: putAll(ctx, c, dailyPolicy)}
	for _, key := range callers {
		s.settle(s.reserve("callers", 150, client.WithKey(key)), 120)
	}
	for _, name := range []string{"enforced-child", "shadow-child", "daily"} {
		s.settle(s.reserve(name, 30, client.WithKey(round)), 25)
	}
	_, err = leasedv1.NewSpendClient(conn).ReportSpend(ctx, &leasedv1.ReportSpendRequest{
		Reporter: fmt.Appendf(nil, "headroom-%-7s", round), Seq: 1, Floor: 1,
		Asks: []*leasedv1.SpendAsk{{Hold: 1, Amount: 100_000, Headroom: 70_000,
			Account: &leasedv1.SpendAccount{Budget: "dollars", Key: "headroom-" + round}}}})
	if held[c] == nil {
		held[c] = &version9State{}
	}
	return errors.Join(err, held[c].editAccounts(s, leasedv1.NewLeasesClient(conn), round))
}

func readVersion9(ctx context.Context, c *client.Client) (state *version9State, err error) {
	state, a := held[c], c.Admin()
	state.Callers = map[string]admin.ResolvedKey{}
	for _, key := range callers {
		if state.Callers[key], err = a.ResolveKey(ctx, "callers", key); err != nil {
			return nil, err
		}
	}
	for key, err := range a.KeyRecords(ctx, "callers") {
		if err != nil {
			return nil, err
		}
		state.KeyRecords = append(state.KeyRecords, key)
	}
	days, daysErr := a.Usage(ctx, "daily", admin.UsageQuery{Zone: "Asia/Kolkata"})
	state.LocalDays = days.Rows
	state.Accounts, err = listAccounts(ctx, a)
	return state, errors.Join(daysErr, err)
}

func listAccounts(ctx context.Context, a *admin.Client) (map[string][]admin.Account, error) {
	all := map[string][]admin.Account{}
	others := []string{"callers", "enforced-child", "shadow-child", "daily", "dollars"}
	for _, name := range slices.Concat(others, editedNames()) {
		page, err := a.Accounts(ctx, name, admin.AccountQuery{})
		if err != nil {
			return nil, err
		}
		all[name] = page.Accounts
	}
	return all, nil
}

// settleCopy restarts a cluster on a copy of its data, and records Settled. The clocks are stopped.
func (state *version9State) settleCopy(dir string, clock *clocks, stores []string) error {
	ctx, copied := context.Background(), dir+"-copy"
	defer os.RemoveAll(copied)
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		return err
	}
	nodes, err := start(copied, "", clock, stores, false)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		defer n.Kill()
	}
	address := nodes[slices.IndexFunc(nodes, (*node.Node).IsLeader)].APIAddr()
	c, err := connect(address)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, id := range state.Reservations {
		if _, err := c.Reservations().Settle(ctx, id, client.Cost{"tokens": 1}); err != nil {
			return err
		}
	}
	for _, l := range state.Leases {
		_, err := leasedv1.NewLeasesClient(conn).Return(ctx, &leasedv1.ReturnRequest{Session: l.Session,
			Returns: []*leasedv1.Return{{Lease: l.Lease, Window: l.Window, Amount: l.Amount}}})
		if err != nil {
			return err
		}
	}
	state.Settled, err = listAccounts(ctx, c.Admin())
	return err
}
