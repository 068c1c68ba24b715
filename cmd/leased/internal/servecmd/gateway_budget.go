package servecmd

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/budgetfile"
)

// gatewayBudget holds the flags that select the budget of a gateway and its cluster.
type gatewayBudget struct {
	name     string
	rpm, tpm int64
	nodeAuth bool
	clusterFlags
	flags *pflag.FlagSet
}

func (b *gatewayBudget) addFlags(flags *pflag.FlagSet, fromEnv string) {
	b.flags = flags
	flags.Int64Var(&b.rpm, "rpm", 0,
		"`requests` per minute (without --rpm and --tpm: the existing limits)")
	flags.Int64Var(&b.tpm, "tpm", 0,
		"`tokens` per minute (without --rpm and --tpm: the existing limits)")
	flags.StringVar(&b.name, "budget", "llm", "`name` of the budget")
	b.addClusterFlags(flags, fromEnv, cli.GatewayDataDir)
	flags.BoolVar(&b.nodeAuth, "node-auth", true,
		"restrict the embedded node to this user, with a token that commands find by themselves")
}

func (b *gatewayBudget) check() error {
	if err := b.checkCluster(); err != nil {
		return err
	}
	for name, amount := range map[string]int64{"rpm": b.rpm, "tpm": b.tpm} {
		if amount < 1 && b.flags.Changed(name) {
			return cli.UsageErrorf("--%s is %d: it must be above 0. 'leased budget set-limit' blocks a "+
				"budget", name, amount)
		}
	}
	if b.regional && (b.rpm > 0 || b.tpm > 0) {
		return cli.UsageErrorf("--regional cannot be combined with --rpm or --tpm, whose budget is " +
			"not regional: create a budget with the field 'regional', and name it with --budget")
	}
	return nil
}

// isMissing reports whether the budget can be neither created from the flags nor found in a cluster
// or in the data directory.
func (b *gatewayBudget) isMissing() bool {
	if b.rpm > 0 || b.tpm > 0 || len(b.endpoints) > 0 {
		return false
	}
	entries, err := os.ReadDir(b.dataDir)
	return len(entries) == 0 && (err == nil || errors.Is(err, os.ErrNotExist))
}

func (b *gatewayBudget) missingError(code cli.ExitCode) error {
	return cli.Errorf(code, "budget %q does not exist: create it with --rpm, --tpm or both, such as "+
		"--rpm 500 --tpm 30000", b.name)
}

// fromFlags returns the budget of --rpm and --tpm, and false if neither is set.
func (b *gatewayBudget) fromFlags(keys budget.Template) (configsync.Version, bool) {
	want := budget.Budget{Name: b.name, Keyed: keys.String() != "", Template: keys.String()}
	for _, l := range []struct {
		metric string
		amount int64
	}{{dialect.Requests, b.rpm}, {dialect.Tokens, b.tpm}} {
		if l.amount > 0 {
			want.Limits = append(want.Limits, budget.Limit{Metric: l.metric, Kind: budget.KindSliding,
				Amount: budget.Credits(l.amount), Per: time.Minute})
		}
	}
	return configsync.Version{Files: &budgetfile.Parsed{Budgets: []budget.Budget{want.Canonical()}},
		Name: "--rpm and --tpm"}, len(want.Limits) > 0
}

// checkLabels fails if the labels of --each do not fit the budget's key template. The gateway would
// otherwise start, and reject every request.
func (b *gatewayBudget) checkLabels(
	ctx context.Context, c *client.Client, each gateway.Each,
) error {
	service, err := admission.New(admission.DefaultConfig(c))
	if err != nil {
		return err
	}
	labels := map[string]string{}
	for _, name := range each.Template().Labels() {
		labels[name] = "unknown"
	}
	d := service.Peek(ctx, admission.Request{Caller: authz.Self(), Budget: b.name, Labels: labels})
	if d.Outcome == admission.Invalid {
		err = cli.UsageErrorf("--each is %q, which does not fit the budget: %w", each, d.Err)
	}
	return errors.Join(err, service.Close(ctx))
}
