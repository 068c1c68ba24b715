package budgetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/keymatch"
	"github.com/leased-io/leased/internal/cluster/keyname"
	"github.com/leased-io/leased/internal/ops/keycsv"
	"github.com/leased-io/leased/internal/ops/keylookup"
)

// readKeys returns the stored settings of the keys that an edit of a caller changes, its name
// first. An account that a name covers is among them only if it has its own settings, which would
// otherwise hide the change. Before cluster version 9, a name covers no other account.
func (e *keyEdit) readKeys(
	ctx context.Context, c *admin.Client, b budget.Budget, caller keylookup.Caller,
	resetTimeout func(),
) (keys []budget.KeySettings, err error) {
	template := b.KeyTemplate()
	pending := append([]string{cmp.Or(caller.Name, caller.Keys[0])}, caller.Keys...)
	covered := map[string]bool{}
	for i := 0; i < len(pending); i++ {
		key := pending[i]
		if slices.Contains(pending[:i], key) {
			continue
		}
		k, err := c.ResolveKey(ctx, b.Name, key)
		resetTimeout()
		if covered[key] && errors.Is(err, admin.ErrNotAllowed) {
			continue
		} else if err != nil {
			return nil, err
		}
		if !covered[key] || !k.Stored.Empty() {
			keys = append(keys, k.Stored)
		}
		if e.names.exact || !k.ByName && !caller.IsPlain {
			continue
		}
		for _, account := range keymatch.Accounts(template, key) {
			covered[account] = true
		}
		for _, source := range k.Sources { // such as a blocked address in the caller's IPv6 network
			if e.fields&budget.KeyBlock != 0 && k.Effective.Blocked && keymatch.IsIndexed(source) &&
				slices.Contains(keymatch.Accounts(template, source), key) {
				pending = append(pending, source)
			}
		}
	}
	return keys, nil
}

// warnings returns the reasons why the latest edit does not have its intended effect.
func (e *keyEdit) warnings(
	ctx context.Context, c *admin.Client, l *keylookup.Lookup, name string,
) (lines []string) {
	var networks []budget.KeySettings
	for _, k := range e.written {
		network, isAddress := keymatch.Network(k.Key)
		if isAddress && !network.IsSingleIP() {
			networks = append(networks, k)
		}
		if warning := keyname.NetworkWarning(k, nil); warning != "" {
			lines = append(lines, "warning: "+warning)
		}
		if !isAddress || e.dryRun || e.fields&budget.KeyBlock == 0 || k.Blocked {
			continue
		}
		if now, err := c.ResolveKey(ctx, name, k.Key); err == nil && now.Effective.Blocked {
			lines = append(lines, fmt.Sprintf("warning: key %q stays blocked: see the keys %q", k.Key,
				now.Sources))
		}
	}
	return append(lines, l.LintUsage(ctx, name, networks)...)
}

// addCopies gives the settings of a file's names to those of their accounts that have their own,
// which would otherwise take precedence. Releases up to 0.4.0 stored settings under such keys.
func addCopies(cmd *cobra.Command, target *cli.Target, name string, file *keycsv.File) error {
	return target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			copies := map[string][]string{} // by name
			for k, err := range c.Admin().Keys(ctx, name) {
				if errors.Is(err, admin.ErrNotAllowed) || err == nil && k.Key > "%:" { // after "%9:"
					break
				} else if err != nil {
					return err
				}
				resetTimeout()
				if of := keymatch.Name(budget.Template{}, k.Key); of != k.Key {
					copies[of] = append(copies[of], k.Key)
				}
			}
			for _, k := range file.Keys {
				if of := keymatch.Name(budget.Template{}, k.Key); of != k.Key {
					copies[of] = slices.DeleteFunc(copies[of], func(key string) bool { return key == k.Key })
				}
			}
			for _, k := range file.Keys {
				for _, k.Key = range copies[k.Key] {
					file.Keys = append(file.Keys, k)
				}
			}
			return nil
		})
}
