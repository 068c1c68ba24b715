package twin

import "testing"

// TestLongerLimitOfAGenerationCounts: a budget had a short and a long limit of one metric. When
// both were replaced, only the short one was counted, and 200 of 150 were granted. The checker
// rejects that from version 7 on, and accepts it in traces of earlier versions.
func TestLongerLimitOfAGenerationCounts(t *testing.T) {
	for _, c := range []struct {
		version int
		ask     int64
		want    string
	}{
		{keepsUsage - 1, 100, string(Valid)},
		{keepsUsage, 50, string(Valid)},
		{keepsUsage, 51, NoOverGrant},
	} {
		w := upgraded()
		w.raises = c.version
		w.entry(nil)
		old := []*policy{perWindow(100, second), perWindow(150, 100*second)}
		w.correct(nil, old...)
		app := w.process("app")
		a := w.open(app, "team", "")
		for _, l := range a.acquire(100, old...) {
			a.admit(l, 100)
		}
		w.sleep(3 * second)
		by := []*policy{perWindow(100, 2*second), perWindow(150, 200*second)}
		w.correct(old, by...)
		w.open(app, "team", "").acquire(c.ask, by...)
		if r, got := recordingOf(t, w.files).check(); got != c.want {
			t.Errorf("version %d, a grant of %d: got %s, want %s: %v %v", c.version, c.ask, got,
				c.want, r.Violation, r.Reasons)
		}
	}
}
