package fsm

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// Every valid batch survives the log and a snapshot. The key of a record was a text string, so one
// that was not UTF-8 stopped every replica.
func FuzzBatchText(f *testing.F) {
	labels := func(value string) string {
		return direct.EncodeLabels(budget.Labels{{Name: "key", Value: value}})
	}
	for _, key := range []string{"k", "\xff", labels(strings.Repeat("a", 128)), labels("\xff")} {
		f.Add("b", key, "m")
	}
	f.Add("\xff", "k", "m")
	f.Add("b", "k", "\xff")
	f.Fuzz(func(t *testing.T, name, key, metric string) {
		r := newHoldRun(t, hourly(10))
		cost := []Cost{{Name: metric, N: 1}}
		b := r.batch(keyCost(key, 1), holdOf(1, cost))
		b.Updates = &direct.Updates{Settlements: []direct.Settlement{{ID: direct.ID{2}, Used: cost}},
			Records: []direct.Record{{ID: direct.ID{3}, Budget: name, Key: []byte(key), Used: cost}}}
		if b.Validate() != nil {
			return
		}
		data, err := EncodeEntry(Entry{Epoch: 1, Commands: []Command{{Decide: b}}})
		if err != nil {
			t.Fatal(err)
		}
		e, err := DecodeEntry(data)
		if err != nil {
			t.Fatal(err)
		}
		r.must(e.Commands...)
	})
}
