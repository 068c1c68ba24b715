package fsm

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestScanUseAndThrottles: for every kind of limit, the scan finds each key once with its used
// fraction, and an exhausted key clears when Throttles says.
func TestScanUseAndThrottles(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket,
		budget.KindSlots} {
		l := budget.Limit{Metric: "m", Kind: kind, Amount: 10, Per: time.Minute}
		s := newState(upgradeTo(LatestVersion), keyed(put("b", l)), parentOn("b"))
		for i := range uint64(10) { // a new holder is not granted everything at once
			s.applyAt(0, opening(1, i+1, 1, "full", 1))
		}
		s.applyAt(0, opening(1, 11, 1, "some", 1), opening(1, 12, 1, "hidden", 1))
		got := map[string]float64{}
		ScanUse(func(read func(*State)) { read(s) }, "b", budget.Instant(time.Second),
			func(key string) bool { return key != "hidden" },
			func(key string, n, bound budget.Credits) { got[key] += float64(n) / float64(bound) })
		if want := map[string]float64{"full": 1, "some": 0.1}; !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", kind, got, want)
		}
		full := s.Throttles("b", "full", 0)[0]
		if !full.Denies || full.Reason != ReasonUsedUp || s.Throttles("b", "some", 0)[0].Denies {
			t.Errorf("%s: got %+v", kind, full)
		}
		if then := s.Throttles("b", "full", budget.Instant(full.Clears))[0]; then.Denies {
			t.Errorf("%s: after %s, got %+v", kind, full.Clears, then)
		}
	}
}

// BenchmarkScanUse measures the scans behind one overview: of all keys, and for a search.
func BenchmarkScanUse(b *testing.B) {
	for _, keys := range []int{20_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(1000))))
			for i := range keys {
				s.budgets["b"].states[0].AddDebt(fmt.Sprint("key-", i), budget.Credits(1+i%999), nil)
			}
			view := func(read func(*State)) { read(s) }
			for _, text := range []string{"", "key-1234"} {
				b.Run("find="+text, func(b *testing.B) {
					for b.Loop() {
						ScanUse(view, "b", 0, func(key string) bool { return strings.Contains(key, text) },
							func(string, budget.Credits, budget.Credits) {})
						if text != "" {
							KeysWithPrefix(view, "b", text, 100, 0)
						}
					}
				})
			}
		})
	}
}
