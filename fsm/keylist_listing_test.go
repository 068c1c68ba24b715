package fsm

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// stateWithKeys returns a state with n keys in a scattered order. Two of three have a lease, and
// two of three a block.
func stateWithKeys(tb testing.TB, n int) *State {
	tb.Helper()
	s := meteredState(keyed(put("b", limitOfKind(budget.KindWindow, 1e12, 24*time.Hour))))
	for i := range n {
		key := fmt.Sprint("tenant-", i*7919%n)
		r := Result{Code: CodeDone}
		if i%3 != 0 {
			_, r = leaseKey(s, "b", key, budget.Credits(1+i))
		}
		if i%3 != 1 && r.Code == CodeDone {
			r = s.applyAt(0, Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyBlock,
				Keys: []budget.KeySettings{{Key: key, Blocked: true}}}})[0]
		}
		if r.Code != CodeDone {
			tb.Fatalf("key %s: got %+v", key, r)
		}
	}
	return s
}

// listAll returns the rows of all pages, and the number of steps that they took.
func listAll(s *State, q AccountQuery) (all []AccountRow, steps int) {
	view := func(read func(*State)) { steps++; read(s) }
	for more := true; more; more = q.Cursor != "" {
		var rows []AccountRow
		rows, q.Cursor, _ = ScanAccounts(view, q, 0)
		all = append(all, rows...)
	}
	return all, steps
}

func TestListingEqualsSeparatePages(t *testing.T) {
	s := stateWithKeys(t, 500)
	for _, q := range []AccountQuery{{N: 1}, {N: 3}, {N: 10}, {N: 500}, {N: 2, Prefix: "tenant-1"},
		{N: 2, Cursor: "tenant-3"}, {N: 2, Prefix: "none"},
		{N: 1, Match: func(key string) bool { return strings.HasSuffix(key, "7") }},
	} {
		q.Budget = "b"
		want, _ := listAll(s, q)
		q.Listing = &AccountListing{}
		for range 2 { // the second list does not continue the first
			if got, _ := listAll(s, q); !reflect.DeepEqual(got, want) {
				t.Errorf("%+v: got %d rows %v, want %d rows %v", q, len(got), got, len(want), want)
			}
		}
	}
}

// Each page used to scan all accounts and sessions, so a whole list took quadratic time.
func TestListingScansOnceForManyPages(t *testing.T) {
	const pages = 100
	_, steps := listAll(stateWithKeys(t, 5*pages),
		AccountQuery{Budget: "b", N: 5, Listing: &AccountListing{}})
	if steps > 3*pages { // a page takes one step for the limits, and one for its rows
		t.Errorf("got %d steps for %d pages, want at most %d", steps, pages, 3*pages)
	}
}

func TestListingFollowsChangesBetweenPages(t *testing.T) {
	s := stateWithKeys(t, 9)
	q := AccountQuery{Budget: "b", N: 1, Listing: &AccountListing{}}
	_, q.Cursor = s.Accounts(q, 0)
	q.Match = func(key string) bool { return key != "tenant-1" }
	rows, next := s.Accounts(q, 0)
	if len(rows) != 1 || next != "tenant-2" {
		t.Fatalf("got %+v and the cursor %q, want tenant-2, the next permitted key", rows, next)
	}

	q.Cursor = next
	s.applyAt(0, Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyBlock,
		Keys: []budget.KeySettings{{Key: "tenant-3"}}}})
	leaseKey(s, "b", "tenant-3", 7)
	rows, _ = s.Accounts(q, budget.Instant(0).Add(maxLeasedAge+1))
	if len(rows) != 1 || rows[0].Limits[0].Leased != 7 {
		t.Errorf("got %+v, want tenant-3 with its new lease of 7", rows)
	}
}

// BenchmarkListAllKeys measures a list of all keys. The time for a key should not depend on their
// number.
func BenchmarkListAllKeys(b *testing.B) {
	for _, n := range []int{20_000, 200_000} {
		b.Run(fmt.Sprintf("keys=%d", n), func(b *testing.B) {
			s := stateWithKeys(b, n)
			b.ReportAllocs()
			for b.Loop() {
				rows, _ := listAll(s, AccountQuery{Budget: "b", N: MaxAccountRows, Listing: &AccountListing{}})
				if len(rows) != n {
					b.Fatalf("got %d rows, want %d", len(rows), n)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/key")
		})
	}
}
