package keycsv

import (
	"slices"
	"strings"
	"unicode"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/textfile"
)

// sums has, for each limit column, the sum of the amounts in some rows.
type sums map[budget.Selector]sum

type sum struct {
	amount budget.Credits
	rows   int
}

func (s sums) add(k budget.KeySettings) {
	for _, o := range k.Overrides {
		old := s[o.Selector()]
		s[o.Selector()] = sum{min(old.amount+o.Amount, budget.MaxAmount), old.rows + 1}
	}
}

// match reports whether an amount of k is the sum of several rows.
func (s sums) match(k budget.KeySettings) bool {
	return slices.ContainsFunc(k.Overrides, func(o budget.KeyOverride) bool {
		column := s[o.Selector()]
		return column.rows > 1 && column.amount == o.Amount && o.Amount > 0
	})
}

// mayBeName reports whether a key that reads like a summary's label may well be a customer's name.
// That holds for several words, such as "Total Example", and for any key in an export, because
// release 0.3.0 did not mark such keys.
func (r *reader) mayBeName(key string) bool {
	h := r.header
	isExport := len(h.ignored) == 0 &&
		slices.Equal(h.cells[:min(3, len(h.cells))], []string{columnKey, columnPlan, columnBlocked})
	words := slices.DeleteFunc(strings.Fields(key), func(word string) bool {
		return !strings.ContainsFunc(word, unicode.IsLetter)
	})
	return isExport || len(words) > 1
}

// summaryLabel returns the label of a summary row, or "" if the row has the settings k of a key.
// valid says that all cells are valid settings.
func (r *reader) summaryLabel(cells []string, k budget.KeySettings, valid bool) string {
	if textfile.IsSummaryLabel(k.Key) {
		if valid && !k.Empty() && r.mayBeName(k.Key) && !r.total.match(k) && !r.subtotal.match(k) {
			return ""
		}
		// A plan or a block is not the result of a formula, but the row may still sum up a plan.
		hasNumber := slices.ContainsFunc(cells, func(cell string) bool {
			return strings.ContainsFunc(cell, unicode.IsDigit)
		})
		if hasNumber || k.Plan == "" && !k.Blocked {
			return k.Key
		}
		return ""
	}
	// The label may be in an earlier column, while the key column has a count.
	if k.Plan == "" && k.Key != "" && strings.Trim(k.Key, "0123456789., ") == "" {
		first := slices.IndexFunc(cells, func(cell string) bool { return trim(cell) != "" })
		if label := trim(cells[first]); textfile.IsSummaryLabel(label) {
			return label
		}
	}
	return ""
}
