package linear

import (
	"testing"
)

// change is one of the budget "b" to n requests and tokens a window, of one of three lengths each.
func change(n int64) Input {
	return Input{Kind: PutBudget, Budget: "b", Limits: []Limit{
		{"requests", "window", n, 1000 * (1 + n%3)}, {"tokens", "window", n, 1000 * (1 + n/3%3)}}}
}

// changed is a budget that was changed twelve times, each time after another change was lost. It
// returns the revision that is next.
func changed() (s *script, next uint64) {
	s = begun()
	for next = 2; next < 14; next++ {
		n := int64(next)
		s.lost(change(n)).did(change(100+n), Output{Answer: Done, Revision: next, Changed: true})
	}
	return s, next
}

// TestLostChangesOfLong: no change that was lost long ago can have an effect where answers name
// whose each revision is. The judge tried all that a budget can become by any of them in any order,
// and had no time for what was told.
func TestLostChangesOfLong(t *testing.T) {
	refused := func(s *script, next uint64) *script {
		for id := range uint64(3) {
			s.did(ask(id+1, 1, 1, 1), gone)
		}
		return s.together(3).
			did(put(10), Output{Answer: Done, Revision: next, Created: true, Changed: true}).
			did(get, read(next, 10, 0, 100))
	}
	removal, next := changed()
	removal.lost(remove).did(remove, removed)
	there, _ := changed()
	late := func(revision uint64) *script {
		s, _ := changed()
		return s.did(get, Output{Answer: Done, Revision: revision, Limits: change(2).Limits,
			Usage: []Usage{{0, 0, 2900}, {0, 0, 900}}})
	}
	for _, c := range []struct {
		name string
		h    *script
		want Result
	}{
		{"refused after the removal", refused(removal, next), Valid},
		{"refused without a removal", refused(there, next), Invalid},
		{"a lost change has its effect late", late(next), Valid},
		{"a lost change is read under the revision of another", late(next - 1), Invalid},
	} {
		if v := Check(c.h.ops, patience); v.Result != c.want {
			t.Errorf("%s: got %s, want %s", c.name, v, c.want)
		}
	}
}
