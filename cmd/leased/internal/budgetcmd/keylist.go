package budgetcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/fsm"
)

// scanTimeout replaces the default of --timeout for a page of keys, for which the leader scans
// every account of the budget. It equals the client's timeout for one attempt.
const scanTimeout = time.Minute

// keyList holds the flags of `leased key list`.
type keyList struct {
	names      nameFlags
	query      admin.AccountQuery
	top, limit int
	by         string
	ranked     budget.Selector // parsed from by
	all        bool
	output     cli.ReportFormat
}

func newKeyList(target *cli.Target) *cobra.Command {
	var k keyList
	cmd := &cobra.Command{
		Use:   "list BUDGET",
		Short: "List a budget's keys and their use",
		Long: `List the keys of a budget that have an account, settings, or usage today, whether or not a
limiter is open. SPENT and LEASED together count against a limit. LEASED is in live leases and
open reservations: their holders may have spent it already, or may return it.` + limitHelp,
		Example: "  leased key list tenants --top 10\n" +
			"  leased key list tenants --prefix eu- --all -o csv",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := k.parse(cmd); err != nil {
				return err
			}
			if err := k.names.resolveFilter(cmd, target, &args[0], &k.query.KeyFilter); err != nil {
				return err
			}
			return target.CallBatch(cmd.Context(),
				func(ctx context.Context, c *client.Client, resetTimeout func()) error {
					// The first request keeps the default, so an unreachable cluster is reported early.
					resetForScan := func() {
						if !cmd.Flags().Changed("timeout") {
							target.Timeout = scanTimeout
						}
						resetTimeout()
					}
					return explainUnknownBudget(ctx, c, args[0], k.run(ctx, cmd, c.Admin(), args[0], resetForScan))
				})
		},
	}
	k.names.addFlags(cmd)
	addKeyFilterFlags(cmd, &k.query.KeyFilter)
	flags := cmd.Flags()
	flags.IntVar(&k.top, "top", 0, "list the `n` keys with the highest use, instead of in key order")
	flags.StringVar(&k.by, "by", "",
		"the `LIMIT` that --top ranks by (default the first metric's longest)")
	flags.IntVar(&k.limit, "limit", fsm.DefaultAccountRows, "list at most `n` keys")
	flags.StringVar(&k.query.Cursor, "after", "", "continue after this `key`")
	flags.BoolVar(&k.all, "all", false, "list every key")
	k.output.AddFlag(cmd)
	return cmd
}

// parse completes the query from the flags.
func (k *keyList) parse(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	name := "limit"
	if k.query.Top = changed("top"); k.query.Top {
		name, k.limit = "top", k.top
	}
	switch {
	case k.query.Top && (k.all || changed("limit") || changed("after")):
		return cli.UsageErrorf("--top excludes --all, --limit and --after")
	case k.all && changed("limit"):
		return cli.UsageErrorf("--all and --limit are mutually exclusive")
	case k.limit < 1 || k.limit > fsm.MaxAccountRows:
		return cli.UsageErrorf("--%s is %d: it must be in 1..%d", name, k.limit, fsm.MaxAccountRows)
	case k.by != "" && !k.query.Top:
		return cli.UsageErrorf("--by needs --top")
	case k.by != "":
		var err error
		if k.ranked, err = parseSelector(k.by); err != nil {
			return err
		}
	}
	if k.query.PageSize = k.limit; k.all {
		k.query.PageSize, k.query.ListingID = fsm.MaxAccountRows, rand.Uint64()
	}
	return nil
}

func (k *keyList) run(
	ctx context.Context, cmd *cobra.Command, c *admin.Client, name string, resetTimeout func(),
) error {
	status, err := c.GetBudget(ctx, name, "")
	if err != nil {
		return err
	}
	limits, template := status.Budget.Limits, status.Budget.KeyTemplate()
	list := func(q admin.AccountQuery) (admin.AccountPage, error) {
		resetTimeout()
		defer resetTimeout()
		return c.Accounts(ctx, name, q)
	}
	dormant, err := readDormantKeys(ctx, c, status.Budget, resetTimeout)
	if err != nil {
		return err
	}
	columns := []string{"key", "plan", "limit", "amount", "spent", "leased", "left", "blocked"}
	if dormant != nil {
		columns = append(columns, "dormant")
	}
	out := cli.NewRowWriter(cmd.OutOrStdout(), k.output, columns...)
	renamed := map[string]bool{} // the names of the printed accounts of later alternatives
	isInUse := func(l admin.AccountLimit) bool { return l.Spent+l.Leased+l.Debt > 0 }
	for more := true; more; more = k.all && k.query.Cursor != "" {
		var page admin.AccountPage
		if k.by == "" {
			page, err = list(k.query)
		} else {
			page, err = topAccounts(list, k.query, limits, k.ranked)
		}
		if err != nil {
			return err
		}
		if !status.Budget.Keyed && !k.query.Top {
			page = k.withDormantKeys(page, dormant)
		}
		for _, a := range page.Accounts {
			name := k.names.display(template, a.Key)
			if renamed[name] && !slices.ContainsFunc(a.Limits, isInUse) {
				continue // a name that only stores the settings of an account above
			}
			if name != a.Key {
				renamed[name] = true
			}
			if err := addAccountRows(out, k.output, name, a, limits, dormant); err != nil {
				return err
			}
		}
		k.query.Cursor = page.Next
	}
	if err := out.Close(); err != nil {
		return err
	}
	if k.query.Cursor != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "more keys follow: use --after %q, or --all\n", k.query.Cursor)
	} else if out.Rows() == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "no matching keys in budget %s\n", name)
	}
	return nil
}

// withDormantKeys completes the page of a budget without keys, which has only the budget's account,
// with the keys that have dormant settings. Each gets one row without amounts.
func (k *keyList) withDormantKeys(
	page admin.AccountPage, dormant map[string]dormantView,
) admin.AccountPage {
	q, listed := k.query, 0
	for _, key := range slices.Sorted(maps.Keys(dormant)) {
		if key <= q.Cursor || !strings.HasPrefix(key, q.Prefix) || q.Key != "" && key != q.Key {
			continue
		}
		if listed == k.limit && !k.all {
			page.Next = page.Accounts[len(page.Accounts)-1].Key
			break
		}
		page.Accounts, listed = append(page.Accounts, admin.Account{Key: key}), listed+1
	}
	return page
}

// accountRowJSON is one key's use of one limit.
type accountRowJSON struct {
	Key     string         `json:"key"`
	Plan    string         `json:"plan,omitempty"`
	Metric  string         `json:"metric"`
	Per     string         `json:"per"`
	Kind    budget.Kind    `json:"kind"`
	Amount  budget.Credits `json:"amount"`
	Spent   budget.Credits `json:"spent"`
	Leased  budget.Credits `json:"leased"`
	Left    budget.Credits `json:"left"`
	Blocked bool           `json:"blocked"`
	// Only rows of money have the amounts in dollars.
	AmountDollars json.Number `json:"amount_dollars,omitempty"`
	SpentDollars  json.Number `json:"spent_dollars,omitempty"`
	LeasedDollars json.Number `json:"leased_dollars,omitempty"`
	LeftDollars   json.Number `json:"left_dollars,omitempty"`
	Dormant       dormantView `json:"dormant,omitzero"`
}

// accountLimit returns the definition of limit i of an account, which does not report its zone.
func accountLimit(limits []budget.Limit, i int, a admin.AccountLimit) budget.Limit {
	l := budget.Limit{Metric: a.Metric, Kind: a.Kind, Per: a.Per, Align: a.Align}
	if i < len(limits) && limits[i].Selector() == l.Selector() && limits[i].Align == l.Align {
		return limits[i]
	}
	return budget.Budget{Limits: []budget.Limit{l}}.Canonical().Limits[0] // after a concurrent edit
}

// addAccountRows writes an account under its name. dormant is nil if there is no such column.
func addAccountRows(
	out *cli.RowWriter, f cli.ReportFormat, name string, a admin.Account, limits []budget.Limit,
	dormant map[string]dormantView,
) error {
	add := func(row accountRowJSON, cells ...any) error {
		row.Dormant = dormant[a.Key]
		if dormant != nil {
			cells = append(cells, cli.UserText(row.Dormant.text))
		}
		return out.Add(row, cells...)
	}
	if len(a.Limits) == 0 {
		return add(accountRowJSON{Key: name}, cli.UserText(name), "", "", "", "", "", "", false)
	}
	for i, l := range a.Limits {
		spec := accountLimit(limits, i, l)
		l.Spent = money.WithDebt(l.Spent, l.Debt, l.Metric)
		row := accountRowJSON{name, a.Plan, l.Metric, spec.ID().Period(), l.Kind, l.Amount,
			l.Spent, l.Leased, l.Left, a.Blocked || l.Amount == 0,
			money.JSON(l.Amount, l.Metric), money.JSON(l.Spent, l.Metric),
			money.JSON(l.Leased, l.Metric), money.JSON(l.Left, l.Metric), dormantView{}}
		limit, shown := spec.Name(limits), budget.Limit{Amount: l.Amount}
		if f != cli.FormatCSV {
			limit, shown.Metric = spec.Title(limits), l.Metric
		}
		err := add(row, cli.UserText(name), cli.UserText(a.Plan), limit,
			formatLeft(shown, l.Amount), money.Amount(l.Spent, shown.Metric),
			money.Amount(l.Leased, shown.Metric), formatLeft(shown, l.Left), row.Blocked)
		if err != nil {
			return err
		}
	}
	return nil
}

// addKeyFilterFlags registers the flags that select keys.
func addKeyFilterFlags(cmd *cobra.Command, f *admin.KeyFilter) {
	f.Labels = map[string]string{}
	cmd.Flags().StringVar(&f.Key, "key", "", "only this `key`")
	cmd.Flags().StringVar(&f.Prefix, "prefix", "", "only keys that begin with this `text`")
	cmd.Flags().Var(cli.LabelFlag(f.Labels), "label", "only keys with this label value (repeatable)")
}
