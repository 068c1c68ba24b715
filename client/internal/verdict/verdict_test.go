package verdict

import "testing"

func TestFinal(t *testing.T) {
	// The columns are: enforced, enforced with fail-open, shadow, shadow with fail-open.
	for cause, row := range map[Cause][4]Result{
		0:         {Rejected, Rejected, Rejected, Rejected},
		Exceeded:  {Rejected, Rejected, Shadowed, Shadowed},
		Blocked:   {Rejected, Rejected, Rejected, Rejected},
		Outage:    {Rejected, FailedOpen, Shadowed, FailedOpen},
		Undecided: {Rejected, Rejected, Shadowed, Shadowed},
		Failed:    {Rejected, Rejected, Rejected, Rejected},
	} {
		for i, want := range row {
			in := Input{Cause: cause, Shadow: i >= 2, FailOpen: i%2 == 1}
			if got := Final(in); got != want {
				t.Errorf("%+v: got %d, want %d", in, got, want)
			}
		}
	}
}
