package budget

import (
	"strings"
	"testing"
	"time"
)

func TestOwnerIsValidatedAndAdopted(t *testing.T) {
	plain := Budget{Name: "b", Limits: []Limit{{Metric: "m", Amount: 1, Per: time.Hour}}}.Canonical()
	owned := plain
	for source, valid := range map[string]bool{
		"/etc/b ä.yaml": true, "a\nb": false, "\xff": false, strings.Repeat("a", MaxOwnerLen+1): false,
	} {
		if owned.Owner.Source = source; (owned.Validate() == nil) != valid {
			t.Errorf("%.20q: got %v, want valid: %t", source, owned.Validate(), valid)
		}
		if owned.Owner.IsZero() || plain.Equal(owned) || !plain.Adopt(owned).Equal(owned) {
			t.Errorf("%.20q: the owner is not compared, or not adopted", source)
		}
	}
}
