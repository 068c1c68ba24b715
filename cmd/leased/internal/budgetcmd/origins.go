package budgetcmd

import (
	"strings"

	"github.com/leased-io/leased/internal/documents"
)

// originLines returns one line for each source, with its settings.
func originLines(origins []documents.Origin) (lines []string) {
	var sources []string
	settings := map[string][]string{}
	for _, o := range origins {
		from := o.From()
		if settings[from] == nil {
			sources = append(sources, from)
		}
		if o.Dormant {
			o.Setting += " (dormant)"
		}
		settings[from] = append(settings[from], o.Setting)
	}
	for _, from := range sources {
		lines = append(lines, "from "+from+": "+strings.Join(settings[from], ", "))
	}
	return lines
}
