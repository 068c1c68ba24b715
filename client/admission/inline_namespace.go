package admission

import (
	"strings"

	"github.com/leased-io/leased/budget"
)

// InlineNamespace returns Request.Budget for an inline limit with a name and a time zone. The rest
// of an inline budget's name has the calendar unit, but not the zone. A name cannot contain "+".
func InlineNamespace(name, zone string) string {
	if name == "" || zone == "" || zone == budget.UTCZone {
		return name
	}
	return name + "/" + strings.ReplaceAll(zone, "+", "_plus_")
}
