package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/node"
)

// gatewayBudget is the budget of a gateway, and where it is.
type gatewayBudget struct {
	name      string
	rpm, tpm  int64
	endpoints []string // none: a node in this process
	authFlags
	dataDir string
	listen  string
	flags   *pflag.FlagSet
}

func (b *gatewayBudget) addFlags(flags *pflag.FlagSet, fromEnv string) {
	b.flags = flags
	var endpoints []string
	if fromEnv != "" {
		endpoints = strings.Split(fromEnv, ",")
	}
	flags.Int64Var(&b.rpm, "rpm", 0, "`requests` per minute (default: the budget's existing limit)")
	flags.Int64Var(&b.tpm, "tpm", 0, "`tokens` per minute (default: the budget's existing limit)")
	flags.StringVar(&b.name, "budget", "llm", "`name` of the budget")
	flags.StringSliceVar(&b.endpoints, "endpoints", endpoints,
		"API `addresses` of a cluster (env "+endpointsEnv+"; default: an embedded node)")
	b.addAuthFlags(flags)
	flags.StringVar(&b.dataDir, "data-dir", "leased-gateway", "data `directory` of the embedded node")
	flags.StringVar(&b.listen, "node-listen", "127.0.0.1:0", "API `address` of the embedded node")
}

func (b *gatewayBudget) check() error {
	if b.tlsSystemCA && len(b.endpoints) == 0 {
		return failf(exitUsage, "--tls-system-ca needs --endpoints")
	}
	for name, amount := range map[string]int64{"rpm": b.rpm, "tpm": b.tpm} {
		if amount < 1 && b.flags.Changed(name) {
			return failf(exitUsage, "--%s is %d: it must be above 0. 'leased budget set-limit' blocks a "+
				"budget", name, amount)
		}
	}
	return nil
}

// opened is what a gateway has open of its budget.
type opened struct {
	endpoints []string
	client    *client.Client
	node      *node.Node // nil: there is a cluster
}

// open starts the node, if need be, and puts the budget that the flags describe.
func (b *gatewayBudget) open(
	ctx context.Context, each gateway.Each, log *slog.Logger,
) (o *opened, err error) {
	o = &opened{endpoints: trimmed(b.endpoints)}
	defer func() {
		if err != nil {
			stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
			defer cancel()
			err = errors.Join(err, o.close(stopping))
		}
	}()
	if len(b.endpoints) == 0 {
		cfg := node.DefaultConfig()
		cfg.DataDir, cfg.ListenAPI, cfg.ListenRaft = b.dataDir, b.listen, "127.0.0.1:0"
		cfg.BootstrapExpect, cfg.Logger, cfg.Version = 1, log, buildVersion()
		cfg.TLSDir = b.tlsDir
		if o.node, err = node.Start(ctx, cfg); err != nil {
			return o, failf(exitFailed, "start node: %w", err)
		}
		o.endpoints = []string{o.node.APIAddr()}
	}
	options := append(b.clientOptions(ctx), client.WithLogger(log))
	if o.client, err = newClient(o.endpoints, options...); err != nil {
		return o, err
	}
	if b.rpm == 0 && b.tpm == 0 {
		return o, nil
	}
	answering, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	return o, b.put(answering, o, each)
}

// put puts the budget. That of a cluster may be others' as well: it is created, and never changed.
func (b *gatewayBudget) put(ctx context.Context, o *opened, each gateway.Each) error {
	want := budget.Budget{Name: b.name, Keyed: each != gateway.Each{}}
	for _, l := range []struct {
		metric string
		amount int64
	}{{dialect.Requests, b.rpm}, {dialect.Tokens, b.tpm}} {
		if l.amount > 0 {
			want.Limits = append(want.Limits, budget.Limit{Metric: l.metric, Kind: budget.KindSliding,
				Amount: budget.Credits(l.amount), Per: time.Minute})
		}
	}
	want = want.Canonical()
	if o.node != nil {
		_, err := o.client.Admin().PutBudget(ctx, want)
		return err
	}
	_, err := o.client.Admin().PutBudget(ctx, want, admin.IfAbsent())
	if !errors.Is(err, client.ErrConflict) {
		return err
	}
	there, err := o.client.Admin().GetBudget(ctx, b.name, "")
	if err != nil {
		return err
	}
	if !there.Budget.Canonical().Equal(want) {
		return failf(exitConflict, "budget %q already exists with different limits: omit --rpm and "+
			"--tpm, or change it with 'leased budget apply'", b.name)
	}
	return nil
}

// close gives back what is left, and stops the node.
func (o *opened) close(ctx context.Context) error {
	var errs []error
	if o.client != nil {
		errs = append(errs, o.client.Close(ctx))
	}
	if o.node != nil {
		errs = append(errs, o.node.Stop(ctx))
	}
	return errors.Join(errs...)
}
