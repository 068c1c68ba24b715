package budgetcmd

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/ownership"
)

// originsOf returns who has written each setting of a budget, and of a key unless k is nil. It
// returns nil for a budget without sources, which has only what commands and API calls have set.
func originsOf(b budget.Budget, k *budget.KeySettings) []ownership.Origin {
	if len(b.Sources) == 0 {
		return nil
	}
	origins := slices.DeleteFunc(ownership.Origins(b), func(o ownership.Origin) bool {
		return o.Setting == "key template" && !b.Keyed
	})
	if k != nil {
		origins = append(origins, ownership.KeyOrigins(b, *k)...)
	}
	return origins
}

// originLines returns one line for each source, with its settings.
func originLines(origins []ownership.Origin) (lines []string) {
	var sources []string
	settings := map[string][]string{}
	for _, o := range origins {
		from := o.From()
		if settings[from] == nil {
			sources = append(sources, from)
		}
		settings[from] = append(settings[from], o.Setting)
	}
	for _, from := range sources {
		lines = append(lines, "from "+from+": "+strings.Join(settings[from], ", "))
	}
	return lines
}
