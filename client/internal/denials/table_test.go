package denials

import (
	"slices"
	"strconv"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

type denial = Denial[struct{}]

var (
	exhausted = denial{Until: 100}
	blocked   = denial{Until: 100, Blocked: true, Guess: true}
)

func has(t *Table[struct{}], key string, now int64) bool {
	_, found := t.Get(Account{"api", key}, now)
	return found
}

func TestWhenADenialEnds(t *testing.T) {
	table := New[struct{}](8)
	table.Put(Account{"api", "exhausted"}, exhausted, 0)
	table.Put(Account{"api", "timed"}, denial{Until: 100, Blocked: true}, 0)
	table.Put(Account{"api", "blocked"}, blocked, 0)
	for key, want := range map[string]bool{"exhausted": false, "timed": false, "blocked": true} {
		if !has(table, key, 99) || has(table, key, 100) != want {
			t.Errorf("%s: want it to stand before its time, and after it: %t", key, want)
		}
	}
	if table.Deleted("api"); has(table, "blocked", 0) || table.size != 0 || len(table.budgets) != 0 {
		t.Error("a deleted budget has left entries")
	}
}

func TestAFloodOfDenialsDisplacesNoBlock(t *testing.T) {
	const capacity = 64
	table := New[struct{}](capacity)
	for i := range capacity / 2 {
		table.Put(Account{"api", "blocked" + strconv.Itoa(i)}, blocked, 0)
	}
	for i := range 20 * capacity {
		table.Put(Account{"api", strconv.Itoa(i)}, exhausted, 0)
	}
	for i := range capacity / 2 {
		if !has(table, "blocked"+strconv.Itoa(i), 0) {
			t.Errorf("block %d was displaced", i)
		}
	}
	if table.size != capacity || !has(table, strconv.Itoa(20*capacity-1), 0) {
		t.Errorf("got %d entries, want %d with the latest denial", table.size, capacity)
	}
}

func TestAChangeEndsDenialsButNotBlocks(t *testing.T) {
	acme := budget.Label{Name: "org", Value: "acme"}
	team := func(org budget.Label, name string) string {
		return direct.EncodeLabels(budget.Labels{org, {Name: "team", Value: name}})
	}
	table, other := New[struct{}](8), team(budget.Label{Name: "org", Value: "other"}, "web")
	for _, key := range []string{"ann", "bob", team(acme, "web"), other} {
		table.Put(Account{"api", key}, exhausted, 0)
	}
	table.Put(Account{"api", team(acme, "spam")}, blocked, 0)
	got := table.Changed("api", []budget.Labels{{acme}, {{Name: "key", Value: "ann"}}})
	if !slices.Equal(got, []string{team(acme, "spam")}) {
		t.Errorf("got the blocked keys %q", got)
	}
	table.Put(Account{"api", "overtaken"}, exhausted, 0)
	for key, want := range map[string]bool{"ann": false, "bob": true, team(acme, "web"): false,
		other: true, team(acme, "spam"): true, "overtaken": false} {
		if has(table, key, 0) != want {
			t.Errorf("%q: want a denial: %t", key, want)
		}
	}
}
