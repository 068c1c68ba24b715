package configsync

import (
	"context"

	"github.com/leased-io/leased/internal/ops/keylookup"
)

// warnAboutKeys logs those of v's keys that do not fit the accounts in use.
func (s *Syncer) warnAboutKeys(ctx context.Context, v *version) {
	lookup := keylookup.New(s.client, func(string) {}, func() {})
	for _, b := range v.Files.Budgets {
		for _, warning := range lookup.LintUsage(ctx, b.Name, v.Files.Keys[b.Name]) {
			s.log.Warn("a key of the budget files may match no request", "reason", warning)
		}
	}
}
