package admin

import (
	"context"
	"fmt"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// AccountID identifies an account as the cluster stores it.
type AccountID struct {
	Key    string
	Labels map[string]string // that Key is made of
	// Unused reports that the budget has not counted the caller, and would most likely use Key.
	Unused bool
}

// Exact returns a view of c whose GetBudget, GetBudgetOf, ResetAccount and CreditAccount take a key
// as it is stored, and not as a caller's name. It shares c's connections, and needs no Close.
func (c *Client) Exact() *Client { return &Client{cluster: c.cluster, exact: true} }

// AnyAlternative returns a view of c whose FindAccounts also finds plain text in a rule's later
// alternatives, as the command line does. Such an account may be another caller's.
func (c *Client) AnyAlternative() *Client {
	return &Client{cluster: c.cluster, anyAlternative: true}
}

// FindAccounts returns the accounts of the caller that a key, or else labels, name in a budget. For
// example, the name 2001:db8::1 finds the account 2001:db8::/64. A stored key finds its own
// account. The result is empty if the budget has no keys, or the key does not fit its template.
//
// It takes one read at the leader, and any permission on the name. The errors are those of
// GetBudget, and ErrUnsupported if the leader runs a release up to 0.5.0.
func (c *Client) FindAccounts(
	ctx context.Context, name, key string, labels map[string]string,
) ([]AccountID, error) {
	req := &leasedv1.GetBudgetRequest{Name: name, Key: key, Labels: labels, ByName: true,
		AccountsOnly: true, AnyAlternative: c.anyAlternative}
	var resp *leasedv1.GetBudgetResponse
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = node.Budgets().GetBudget(ctx, req)
		return err
	})
	if err == nil && !resp.GetResolved() {
		err = fmt.Errorf("%w: the leader does not resolve names", ErrUnsupported)
	}
	return toAccountIDs(resp.GetAccounts()), rpc.Named("find accounts of budget", name, err)
}

func toAccountIDs(in []*leasedv1.AccountID) (accounts []AccountID) {
	for _, a := range in {
		accounts = append(accounts,
			AccountID{Key: a.GetKey(), Labels: a.GetLabels(), Unused: a.GetUnused()})
	}
	return accounts
}
