package admin

import (
	"context"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// KeyFilter selects keys of a budget. The zero KeyFilter selects all that the caller may read.
type KeyFilter struct {
	// Key selects one key. It excludes the other fields.
	Key string
	// Prefix selects the keys that begin with it.
	Prefix string
	// Labels selects the keys with these values for labels of the budget's key template.
	Labels map[string]string
}

func (f KeyFilter) encode() *leasedv1.KeyFilter {
	return &leasedv1.KeyFilter{Key: f.Key, Prefix: f.Prefix, Labels: f.Labels}
}

// AccountQuery selects the keys that Accounts returns.
type AccountQuery struct {
	KeyFilter
	// Top lists the keys with the highest use of one limit, in one page, instead of all in key order.
	// The limit is the longest with Metric and Per. The default metric is that of the first limit.
	Top    bool
	Metric string
	Per    time.Duration
	// PageSize is the maximum number of keys, up to 5,000. 0 means 100.
	PageSize int
	// Cursor is AccountPage.Next of the previous page.
	Cursor string
	// ListingID makes a list of many pages much faster. Use the same random number for all of them.
	// The list may then miss keys that appear meanwhile, and Leased is up to a second old.
	ListingID uint64
}

// AccountPage is one page of a budget's keys.
type AccountPage struct {
	Accounts []Account
	// Next is the cursor of the next page, or empty after the last one.
	Next string
}

// Account is the state of one key.
type Account struct {
	Key, Plan string
	Blocked   bool           // the whole key is blocked
	Limits    []AccountLimit // in the order of the budget's limits
}

// AccountLimit is the use of one limit by one key.
type AccountLimit struct {
	Metric string
	Per    time.Duration
	Kind   budget.Kind
	Align  budget.Align
	// Amount is the key's amount, or the Capacity of a bucket. It is 0 if the limit is blocked.
	// If the key's latest admitted request has carried a lower amount, Amount and Left follow it.
	Amount budget.Credits
	// Spent and Leased together count against the limit. Leased is in live leases and open
	// reservations, whose holders may spend or return it. Left can still be granted.
	Spent, Leased, Left budget.Credits
	// Debt was used beyond the limit, and is not part of Spent. It is 0 if the leader runs an older
	// release.
	Debt budget.Credits
}

// Accounts returns one page of the keys of a budget that have an account, settings, or usage today,
// whether or not a limiter is open. A page is not an atomic snapshot.
func (c *Client) Accounts(ctx context.Context, name string, q AccountQuery) (AccountPage, error) {
	req := &leasedv1.ListAccountsRequest{Budget: name, Keys: q.encode(), Top: q.Top,
		Metric: q.Metric, PerNanos: int64(q.Per), PageSize: usagePageSize(q.PageSize), Cursor: q.Cursor,
		ListingId: q.ListingID}
	var resp *leasedv1.ListAccountsResponse
	if q.Key == "" {
		ctx = rpc.ForScan(ctx)
	}
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = leasedv1.NewUsageClient(node).ListAccounts(ctx, req)
		return err
	})
	if err != nil {
		return AccountPage{}, rpc.Named("list keys of budget", name, err)
	}
	page := AccountPage{Next: resp.GetNextCursor()}
	for _, a := range resp.GetAccounts() {
		account := Account{Key: a.GetKey(), Plan: a.GetPlan(), Blocked: a.GetBlocked()}
		for _, l := range a.GetLimits() {
			account.Limits = append(account.Limits, AccountLimit{
				Metric: l.GetMetric(), Per: time.Duration(l.GetPerNanos()), Kind: budget.Kind(l.GetKind()),
				Align: budget.Align(l.GetAlign()), Amount: budget.Credits(l.GetAmount()),
				Spent: budget.Credits(l.GetSpent()), Leased: budget.Credits(l.GetLeased()),
				Left: budget.Credits(l.GetLeft()), Debt: budget.Credits(l.GetDebt())})
		}
		page.Accounts = append(page.Accounts, account)
	}
	return page, nil
}

// usagePageSize converts a page size. The node rejects one that is too large.
func usagePageSize(n int) uint32 { return uint32(min(max(n, 0), math.MaxInt32)) }
