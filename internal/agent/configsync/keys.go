package configsync

import (
	"context"

	"github.com/leased-io/leased/internal/ops/keylookup"
)

// warnAboutKeys logs the addresses among v's keys that their budget counts under another key.
func (s *Syncer) warnAboutKeys(ctx context.Context, v *version) {
	lookup := keylookup.New(s.client, func(string) {}, func() {})
	for _, b := range v.Files.Budgets {
		for _, warning := range lookup.LintAddresses(ctx, b.Name, v.Files.Keys[b.Name]) {
			s.log.Warn("a key of the budget files may match no request", "reason", warning)
		}
	}
}
