package keylookup

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
)

const (
	// maxWarnings bounds the warnings about the keys of one budget.
	maxWarnings = 5
	// maxHashedKeys bounds the keys of one budget that LintUsage hashes.
	maxHashedKeys = 20_000
)

// Lint returns warnings about those keys of a file that no front end produces. Such keys are stored
// as they are written.
func Lint(b budget.Budget, keys []budget.KeySettings) []string {
	template := b.KeyTemplate()
	return collect(b.Name, keys, func(k budget.KeySettings) string {
		if _, ok := template.Match(k.Key); !ok && !keyname.IsCredential(k.Key) {
			return templateWarning(b, k.Key)
		}
		return keyname.Parse(b.Name, k.Key).Warning
	})
}

// LintUsage returns warnings about the keys of a file that do not fit the accounts in use: IPv6
// networks of another size, and secrets that the budget counts by their hashes.
func (l *Lookup) LintUsage(ctx context.Context, name string, keys []budget.KeySettings) []string {
	if len(keys) == 0 {
		return nil
	}
	inUse, hasHashes := map[string]bool{}, false
	var lengths []int
	for _, account := range l.list(ctx, name, "").inUse {
		key := keymatch.Display(account)
		inUse[key], hasHashes = true, hasHashes || keyname.IsHash(key)
		if network, ok := keymatch.Network(key); ok && network.Addr().Is6() &&
			!slices.Contains(lengths, network.Bits()) {
			lengths = append(lengths, network.Bits())
		}
	}
	if lengths == nil {
		lengths = []int{accountkey.DefaultIPv6Prefix}
	}
	hashed := 0
	return collect(name, keys, func(k budget.KeySettings) string {
		if network, ok := keymatch.Network(k.Key); ok && network.Addr().Is6() {
			return keyname.NetworkWarning(k, lengths)
		}
		if hashed++; !hasHashes || inUse[k.Key] || hashed > maxHashedKeys {
			return ""
		}
		for _, hash := range keyname.Hashes(k.Key) {
			if inUse[hash] {
				return fmt.Sprintf("a key is a secret in clear text, which matches no request: write "+
					"its hash, %q", hash)
			}
		}
		return ""
	})
}

func collect(
	name string, keys []budget.KeySettings, check func(budget.KeySettings) string,
) (lines []string) {
	count := 0
	for _, k := range keys {
		if warning := check(k); warning != "" {
			if count++; count <= maxWarnings {
				lines = append(lines, fmt.Sprintf("warning: budget %s: %s", name, warning))
			}
		}
	}
	if count > maxWarnings {
		lines = append(lines, fmt.Sprintf("warning: budget %s: and %d more such keys", name,
			count-maxWarnings))
	}
	return lines
}
