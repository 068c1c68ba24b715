package budgetcmd

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/fsm"
)

// rankedLimit returns the index of the longest limit that s selects, and the first among equals.
func rankedLimit(limits []budget.Limit, s budget.Selector) (int, error) {
	found, err := s.Select(limits)
	if err != nil {
		return 0, cli.UsageErrorf("--by: %w", err)
	}
	return slices.MaxFunc(found,
		func(i, j int) int { return cmp.Compare(limits[i].Per, limits[j].Per) }), nil
}

// topAccounts returns the keys with the highest use of the limit that s selects. The cluster ranks
// only by the first limit of a metric and period, so any other limit takes a scan of all keys.
func topAccounts(
	list func(admin.AccountQuery) (admin.AccountPage, error), q admin.AccountQuery,
	limits []budget.Limit, s budget.Selector,
) (top admin.AccountPage, err error) {
	i, err := rankedLimit(limits, s)
	if err != nil {
		return top, err
	}
	q.Metric, q.Per = limits[i].Metric, limits[i].Per
	first, _ := rankedLimit(limits, budget.Selector{Metric: q.Metric, Per: q.Per}) // i matches
	if first == i || q.Key != "" {
		return list(q)
	}
	used := func(a admin.Account) budget.Credits { return a.Limits[i].Spent + a.Limits[i].Leased }
	scan := admin.AccountQuery{KeyFilter: q.KeyFilter, PageSize: fsm.MaxAccountRows,
		ListingID: rand.Uint64()}
	for more := true; more; more = scan.Cursor != "" {
		page, err := list(scan)
		if err != nil {
			return top, err
		}
		for _, a := range page.Accounts {
			if i < len(a.Limits) && (used(a) > 0 || a.Key == "") {
				top.Accounts = append(top.Accounts, a)
			}
		}
		slices.SortStableFunc(top.Accounts,
			func(a, b admin.Account) int { return cmp.Compare(used(b), used(a)) })
		top.Accounts, scan.Cursor = top.Accounts[:min(len(top.Accounts), q.PageSize)], page.Next
	}
	return top, nil
}
