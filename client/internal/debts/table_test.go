package debts_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/internal/debts"
)

func TestDueDebtsAreOfferedInBatchesUntilTheyAreTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rounds, start := make(chan []string), time.Now()
		table := debts.New[int](debts.Config{Capacity: 4, Batch: 2,
			Repay: func(keys []string) { rounds <- keys }})
		table.Put("late", 4, time.Hour)
		table.Put("c", 3, time.Minute+time.Millisecond)
		table.Put("b", 2, time.Minute+time.Microsecond)
		table.Put("a", 1, time.Minute)
		if !table.Full() {
			t.Error("a table at its capacity is not full")
		}
		for _, want := range []struct {
			at         time.Duration
			keys, take []string
		}{
			{time.Minute, []string{"a"}, nil},
			{time.Minute + debts.Interval, []string{"b", "c"}, []string{"b", "c"}},
			{time.Minute + 2*debts.Interval, []string{"a"}, []string{"a"}},
		} {
			if keys := <-rounds; !slices.Equal(keys, want.keys) || time.Since(start) != want.at {
				t.Errorf("got %v after %v, want %v after %v", keys, time.Since(start), want.keys, want.at)
			}
			for _, key := range want.take {
				if _, found := table.Take(key); !found {
					t.Errorf("the debt of %s is gone", key)
				}
			}
		}
		if remaining := table.Close(); !slices.Equal(remaining, []int{4}) {
			t.Errorf("got the remaining debts %v, want [4]", remaining)
		}
		select {
		case keys := <-rounds:
			t.Errorf("got %v after Close", keys)
		case <-time.After(2 * time.Hour):
		}
	})
}
