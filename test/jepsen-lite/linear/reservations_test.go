package linear

import (
	"testing"
)

// TestReservations: what clients are told of one reservation has an order, or has none.
func TestReservations(t *testing.T) {
	cost := map[string]int64{"tokens": 5}
	reserve := Input{Kind: Reserve, Reservation: "r", Budget: "b", Cost: cost}
	anew := reserve
	anew.Seq = 1
	used := func(n int64) Input {
		return Input{Kind: SettleReservation, Reservation: "r", Cost: map[string]int64{"tokens": n}}
	}
	get := Input{Kind: GetReservation, Reservation: "r"}
	is := func(state, used string) Output {
		return Output{Answer: Done, Holding: &Holding{State: state, Used: used}}
	}
	open, three, none := is("", ""), is(isSettled, "map[tokens:3]"), Output{Answer: NoReservation}
	for _, test := range []struct {
		name string
		h    *script
		want Result
	}{
		{"it is settled once", (&script{}).did(reserve, open).did(used(3), three).
			did(used(4), three).did(get, three), Valid},
		{"it is settled twice", (&script{}).did(reserve, open).did(used(3), three).
			did(used(4), is(isSettled, "map[tokens:4]")), Invalid},
		{"an answer was lost", (&script{}).did(reserve, open).lost(used(3)).
			did(used(4), three), Valid},
		{"a call was lost", (&script{}).did(reserve, open).lost(used(3)).
			did(used(4), is(isSettled, "map[tokens:4]")), Valid},
		{"nobody said so", (&script{}).did(reserve, open).lost(used(3)).
			did(used(4), is(isSettled, "map[tokens:2]")), Invalid},
		{"it is charged again", (&script{}).did(reserve, open).did(used(3), three).
			did(reserve, open), Invalid},
		{"it is forgotten", (&script{}).did(reserve, open).did(get, none), Invalid},
		{"it was never there", (&script{}).did(reserve, Output{Answer: Denied}).
			did(used(3), none), Valid},
		{"it is over", (&script{}).did(reserve, open).
			did(used(3), is(isExpired, "map[tokens:5]")), Valid},
		{"it comes back to life", (&script{}).did(reserve, open).
			did(get, is(isExpired, "map[tokens:5]")).did(used(3), three), Invalid},
		{"a denied retry leaves it open", (&script{}).did(reserve, open).
			did(anew, Output{Answer: Denied}).did(used(3), three), Valid},
		{"a denied retry deletes it", (&script{}).did(reserve, open).
			did(anew, Output{Answer: Denied}).did(used(3), none), Invalid},
		{"it is refused, and was charged", (&script{}).did(reserve, open).
			did(reserve, Output{Answer: Denied}), Invalid},
	} {
		if got := Check(test.h.ops, patience); got.Result != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
