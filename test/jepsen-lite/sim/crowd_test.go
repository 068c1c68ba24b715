package sim

import "testing"

// TestCrowds plays both kinds of crowd, which few seeds of a campaign have. They are reduced to 100
// processes and three windows.
func TestCrowds(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		o := drawCrowd(2, keyed)
		o.Holders, o.Length = 100, 3*o.Limits[0].Per
		if keyed {
			o.Keys, o.Overload = 100, o.Overload/10
		}
		r := examine(t, o)
		mustPass(t, o, r)
		if r.Admitted < int64(o.Holders) {
			t.Errorf("only %d credits were admitted\nreplay: %s", r.Admitted, o.Replay())
		}
	}
}
