package budgetcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
	"github.com/leased-io/leased/internal/textfile"
)

const keyNamesHelp = `

A key may be an IP address, a network or an Envoy descriptor, and the budget of a descriptor may be
envoy/DOMAIN. Pass a token, API key or cookie value with --secret-file instead of a key.`

// nameFlags are the flags that say how a command's keys name callers.
type nameFlags struct {
	exact      bool
	secretFile string
	secret     string // the content of secretFile, after read
	// setsAmount says that the command changes a setting, which belongs to the account's name.
	setsAmount bool
	// name is set by resolve if the caller has several accounts. It names all of them.
	name string
}

func (f *nameFlags) addFlags(cmd *cobra.Command) {
	cmd.Long += keyNamesHelp
	cmd.Flags().BoolVar(&f.exact, "exact", false, "use and print stored keys instead of names")
	cmd.Flags().StringVar(&f.secretFile, "secret-file", "",
		"`file` with the caller's secret, or - for stdin")
}

// read validates the flags and reads the secret. It may wait for a person, so it must precede the
// call to the cluster.
func (f *nameFlags) read(cmd *cobra.Command, hasKey bool) error {
	if f.secretFile == "" {
		return nil
	}
	if hasKey || f.exact {
		return cli.UsageErrorf("--secret-file excludes a key, --label, --prefix and --exact")
	}
	data, err := textfile.Read(f.secretFile, cmd.InOrStdin(), keyname.MaxSecret+1)
	if err != nil { // the error has the name, which may be the secret by mistake
		return cli.UsageErrorf("--secret-file: must name a readable file, or be - for stdin")
	}
	f.secret = strings.TrimSpace(string(textfile.Decode(data)))
	if f.secret == "" || len(data) > keyname.MaxSecret || strings.Contains(f.secret, "\n") {
		return cli.UsageErrorf("--secret-file: must have one line of 1..%d bytes", keyname.MaxSecret)
	}
	return nil
}

func newLookup(cmd *cobra.Command, c *client.Client, resetTimeout func()) *keylookup.Lookup {
	return keylookup.New(c.Admin(),
		func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text) }, resetTimeout)
}

// find returns the caller that the secret, or else a key, names in a budget.
func (f *nameFlags) find(
	ctx context.Context, l *keylookup.Lookup, name, key string,
) (keylookup.Caller, error) {
	switch {
	case f.secret != "":
		return l.FindSecret(ctx, name, f.secret)
	case f.exact || key == "":
		return keylookup.Caller{Budget: name, Keys: []string{key}, Literal: key}, nil
	}
	return l.Find(ctx, name, key)
}

// resolve replaces a budget's name and a key by those of the caller's account. hasOthers says that
// other flags select keys.
func (f *nameFlags) resolve(
	cmd *cobra.Command, target *cli.Target, name, key *string, hasOthers bool,
) error {
	if err := f.read(cmd, *key != "" || hasOthers); err != nil {
		return err
	}
	if f.secret == "" && (f.exact || *key == "" || hasOthers) {
		return nil
	}
	return target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			l := newLookup(cmd, c, resetTimeout)
			caller, err := f.find(ctx, l, *name, *key)
			if err != nil {
				return explainUnknownBudget(ctx, c, *name, err)
			}
			accounts := l.Accounts(ctx, caller)
			*name, *key = caller.Budget, accounts[0]
			if len(accounts) > 1 {
				f.name = caller.Text
			}
			if f.setsAmount && len(caller.Networks) > 0 && !slices.Contains(caller.Keys, *key) {
				*key = caller.Name // the budget counts by smaller networks, so the /64 has other callers
			}
			if f.setsAmount && *key != caller.Literal {
				*key = l.SettingsKey(ctx, *name, *key)
			}
			return ctx.Err()
		})
}

// creditTarget returns the client and the target for a reset or credit, after resolve.
func (f *nameFlags) creditTarget(
	c *client.Client, t admin.CreditTarget,
) (*admin.Client, admin.CreditTarget) {
	if f.exact || t.Key != "" && f.name == "" {
		return c.Admin().Exact(), t
	}
	t.Key = f.name
	return c.Admin(), t
}

// resolveFilter is resolve for the key of a filter.
func (f *nameFlags) resolveFilter(
	cmd *cobra.Command, target *cli.Target, name *string, filter *admin.KeyFilter,
) error {
	return f.resolve(cmd, target, name, &filter.Key, filter.Prefix != "" || len(filter.Labels) > 0)
}

// display returns the text to print for the key of an account.
func (f *nameFlags) display(t budget.Template, key string) string {
	if f.exact {
		return key
	}
	return keymatch.Name(t, key)
}
