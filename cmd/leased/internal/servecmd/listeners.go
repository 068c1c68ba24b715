package servecmd

import (
	"context"
	"errors"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/listenpolicy"
)

// tlsDirRemedy says how a node gets authentication.
const tlsDirRemedy = "set --tls-dir to certificates from 'leased cert'"

func addInsecureFlag(flags *pflag.FlagSet, insecure *bool) {
	flags.BoolVar(insecure, cli.InsecureFlag, false,
		"serve other hosts without authentication (env "+cli.InsecureEnv+")")
}

// checkListeners returns a usage error if the listener policy forbids one of the listeners.
func checkListeners(ctx context.Context, insecure bool, listeners ...listenpolicy.Listener) error {
	policy := listenpolicy.Policy{Insecure: insecure, InsecureName: "--" + cli.InsecureFlag}
	if err := policy.Check(ctx, listeners...); err != nil {
		return cli.UsageErrorf("%w", err)
	}
	return nil
}

// nodeListener describes the API of the embedded node. A gateway's admin token does not count as
// authentication, because the node stops requiring it once access control is enabled.
func (c *clusterFlags) nodeListener() listenpolicy.Listener {
	if len(c.endpoints) > 0 {
		return listenpolicy.Listener{}
	}
	return listenpolicy.Listener{Name: "--node-listen", Address: c.nodeListen,
		Authenticated: c.TLSDir != "", Remedy: tlsDirRemedy}
}

// checkListeners applies the listener policy to a node and its HTTP decision API, which requires
// tokens if the node has certificates.
func (f *serveFlags) checkListeners(ctx context.Context) error {
	return errors.Join(f.cfg.CheckListeners(ctx), checkListeners(ctx, f.cfg.Insecure,
		listenpolicy.Listener{Name: "--http-api-listen", Address: f.httpAPIListen,
			Authenticated: f.cfg.TLSDir != "", Remedy: tlsDirRemedy}))
}
