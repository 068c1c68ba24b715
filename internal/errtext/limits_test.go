package errtext

import (
	"cmp"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// NameLimits used to rewrite ids and keys that resemble a limit's name, as "r/30d" does.
func TestNameLimitsKeepsQuotedText(t *testing.T) {
	limits := budget.Budget{Limits: []budget.Limit{{Metric: "r", Align: budget.AlignMonth}}}.
		Canonical().Limits
	for message, want := range map[string]string{
		`id: "r/30d" was already used`:        "",
		`key "a\" r/30d/window": is too long`: "",
		`key "r/30d/window": r/30d/window`:    `key "r/30d/window": r/month/window`,
		`limits: "r" per 30d has overrides`:   `limits: "r" per month has overrides`,
		`parent r/30d has r/30d/sliding`:      "",
	} {
		if got, want := NameLimits(message, limits), cmp.Or(want, message); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A duplicate sliding limit used to get the calendar unit of an aligned window beside it.
func TestNameLimitsGuessesNoKind(t *testing.T) {
	limits := budget.Budget{Limits: []budget.Limit{{Metric: "r", Align: budget.AlignDay},
		{Metric: "r", Per: 24 * time.Hour, Kind: budget.KindSliding}}}.Canonical().Limits
	const want = `"r" per 1d, r/day/window`
	if got := NameLimits(`"r" per 1d, r/1d/window`, limits); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
