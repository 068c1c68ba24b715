package recent

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

func (t *Table) size() (entries int) {
	for i := range t.shards {
		entries += len(t.shards[i].tags)
	}
	return entries
}

func TestGrowthKeepsEveryEntry(t *testing.T) {
	table := New([]budget.Limit{window}, 1<<24)
	for i := range 500 {
		grant(table, strconv.Itoa(i), 0, 1, budget.Credits(i))
	}
	for i := range 500 {
		got, _ := table.Balances(nil, strconv.Itoa(i), 0)
		if len(got) != 1 || got[0].Left != budget.Credits(i) {
			t.Fatalf("key %d: got %v", i, got)
		}
	}
}

func TestGrowthIsBounded(t *testing.T) {
	table := New([]budget.Limit{window}, 256)
	for i := range 5000 {
		grant(table, strconv.Itoa(i), 0, 1, 1)
	}
	if got := table.size(); got != 256 {
		t.Errorf("got %d entries, want 256", got)
	}
}

func TestAQuietTableStaysSmallAndKeepsItsDenial(t *testing.T) {
	table := New([]budget.Limit{window}, 16_384).Retaining(time.Second)
	table.Record("denied", one(1),
		observe(table, 0, direct.Answer{Verdict: direct.Denied, Duration: time.Hour}, direct.Balance{}))
	const keys = 2000
	for i := range int64(keys) {
		grant(table, strconv.FormatInt(i, 10), i*second+i, 1, 1)
	}
	if got := table.size(); got > maxShards*ways {
		t.Errorf("got %d entries, want at most %d", got, maxShards*ways)
	}
	if balances, _ := table.Balances(nil, "denied", keys*second); balances == nil {
		t.Error("the denial was replaced")
	}
}
