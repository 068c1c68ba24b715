package configsync

import (
	"context"

	"github.com/leased-io/leased/client/admin/keylookup"
)

// warnAboutKeys logs those of v's keys that may match no request.
func (s *Syncer) warnAboutKeys(ctx context.Context, v *version) {
	lookup := keylookup.New(s.client, func(string) {}, func() {})
	for _, b := range v.Files.Budgets {
		keys := v.Files.Keys[b.Name]
		for _, warning := range append(keylookup.Lint(b, keys), lookup.LintUsage(ctx, b.Name, keys)...) {
			s.log.Warn("a key of the budget files may match no request", "reason", warning)
		}
	}
}
