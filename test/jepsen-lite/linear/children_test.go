package linear

import "testing"

// parentOpened is a keyed budget with the parent session 1.
func parentOpened() *script {
	keyed := put(10)
	keyed.Keyed = true
	return (&script{}).did(keyed, Output{Answer: Done, Revision: 1, Created: true, Changed: true}).
		did(Input{Kind: OpenSession, Budget: "b"},
			Output{Answer: Done, Session: 1, Parent: true, Revision: 1, Limits: limited(10)})
}

func opens(serial uint64, key string, n int64) Input {
	in := ask(0, 1, n, n)
	in.Parent, in.Serial, in.Key = 1, serial, key
	return in
}

// from7 is a response of cluster version 7, which may name a child session.
func from7(out Output, child uint64) Output {
	out.Session, out.Balances = child, true
	return out
}

func TestOpeningRequestsAndUnloggedDenials(t *testing.T) {
	first := func() *script {
		return parentOpened().did(opens(1, "k", 6), from7(granted(1, 6, 100), 2))
	}
	full := func() *script { return begun().did(ask(1, 1, 8, 8), from7(granted(1, 8, 100), 0)) }
	for _, test := range []struct {
		name string
		h    *script
		want Result
	}{
		{"a child continues", first().did(ask(2, 2, 4, 4), from7(granted(2, 4, 200), 0)), Valid},
		{"another key", first().did(opens(2, "j", 6), from7(granted(2, 6, 200), 3)), Valid},
		{"a retry", first().did(opens(1, "k", 6), from7(again(1, 6, 200), 2)), Valid},
		{"two children exceed the limit",
			first().did(opens(2, "k", 6), from7(granted(2, 6, 200), 3)), Invalid},
		{"a retry is charged again", parentOpened().did(opens(1, "k", 3), from7(granted(1, 3, 100), 2)).
			did(opens(1, "k", 3), from7(granted(2, 3, 200), 3)), Invalid},
		{"a denied request is granted in the next window",
			full().did(ask(2, 1, 5, 5), from7(denied(2, 200), 0)).
				did(ask(2, 1, 5, 5), from7(granted(2, 5, 1100), 0)), Valid},
		{"a denial reports enough credits",
			full().did(ask(2, 1, 2, 2), from7(denied(2, 200), 0)), Invalid},
	} {
		if v := Check(test.h.ops, patience); v.Result != test.want {
			t.Errorf("%s: got %s, want %s", test.name, v, test.want)
		}
	}
}
