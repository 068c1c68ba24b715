package twin

import (
	"strings"
	"testing"
)

// overspender returns a function that admits n credits of a lease, and one more with excess. Its
// process then dies, and the log takes back one credit. No guard can tell that this credit was
// spent, because the process may have given it up unrecorded. Only the bounds can.
func (w *world) overspender(p *policy, n, excess int64) (spend func()) {
	h := w.open(w.process("overspender"), "team", "")
	l := h.acquire(n+1, p)[0]
	h.file.complete = false
	w.entry(func() { h.takeBack(l, 1) })
	return func() { h.admit(l, n+excess) }
}

// spendAll admits n credits in a new process.
func (w *world) spendAll(p *policy, n int64) {
	h := w.open(w.process("app"), "team", "")
	l := h.acquire(n, p)[0]
	h.admit(l, n)
	h.expire(l)
}

// TestBounds takes each comparison of bound.go to its bound, and one credit above it.
func TestBounds(t *testing.T) {
	const (
		inWindow  = "team: clients admitted 101 of 100 calls in one window of 1s"
		afterEdit = "101 of 100 calls in one window of 2s, 41 of that on leases of replaced limits"
		inSliding = "team: clients admitted 101 of 100 calls in a sliding window of 1s"
		inBucket  = "team: clients admitted 101 of 100 calls of a token bucket's burst"
	)
	for _, c := range []struct {
		name, invariant, text string
		play                  func(w *world, excess int64)
	}{
		{"window", Safe, inWindow, func(w *world, excess int64) {
			p := w.putPolicy(perWindow(100, second), 0)
			w.overspender(p, 40, excess)()
			w.spendAll(p, 60)
		}},
		{"replaced window", Safe, afterEdit, func(w *world, excess int64) {
			old, p := w.putPolicy(perWindow(50, second), 0), perWindow(100, 2*second)
			spend := w.overspender(old, 40, excess)
			w.correct([]*policy{old}, p)
			w.sleep(100 * ms)
			spend()
			w.spendAll(p, 60)
			w.until(3 * second)
		}},
		{"sliding", AnyInterval, inSliding, func(w *world, excess int64) {
			p := w.putPolicy(perSlots(100), 0)
			w.overspender(p, 40, excess)()
			w.until(990 * ms)
			w.spendAll(p, 60)
		}},
		{"bucket", AnyInterval, inBucket, func(w *world, excess int64) {
			p := perBucket(100)
			p.amount = 1 // it refills less than a credit meanwhile
			w.putPolicy(p, 0)
			w.overspender(p, 40, excess)()
			w.spendAll(p, 60)
		}},
	} {
		t.Run(c.name, func(t *testing.T) { checkBound(t, c.invariant, c.text, c.play) })
	}
}

// lenientSlots is a limit of slots whose guards allow one slot too many.
type lenientSlots struct{ *slotLimit }

func (l lenientSlots) left(key string) int64 { return l.slotLimit.left(key) + 1 }

// TestBoundOfSlots is TestBounds for AtMostL. On separate clocks the guards imply that bound for
// every trace, so the test weakens them.
func TestBoundOfSlots(t *testing.T) {
	strict := newKind[KindSlots]
	defer func() { newKind[KindSlots] = strict }()
	newKind[KindSlots] = func(w windowLimit) kind { return lenientSlots{strict(w).(*slotLimit)} }
	const text = "team: clients held 101 slots at once; the limit was 100"
	checkBound(t, AtMostL, text, func(w *world, excess int64) {
		p := w.putPolicy(slotsOf(100), 0)
		a, b := w.open(w.process("a"), "team", ""), w.open(w.process("b"), "team", "")
		first := a.take(p, nil, 0, 50, 0)
		w.sleep(600 * ms)
		a.drops(first, 10)
		a.take(p, first, 40, 0, 30*ms)
		w.sleep(600 * ms)
		b.work(b.take(p, nil, 0, 60+excess, 0), 1)
	})
}

// checkBound checks that a run is valid with an excess of 0, and that with an excess of 1 it has a
// violation whose message contains text. It does so on one clock and on separate clocks.
func checkBound(t *testing.T, invariant, text string, play func(w *world, excess int64)) {
	t.Helper()
	for _, separate := range []bool{false, true} {
		for excess := range int64(2) {
			w := upgraded()
			if play(w, excess); separate {
				separateClocks(w.files)
			}
			r, err := checkFiles(t, w.files, Options{})
			if err != nil {
				t.Fatal(err)
			}
			v := r.Violation
			caught := v != nil && v.Invariant == invariant && strings.Contains(v.Text, text)
			if excess == 0 && r.Verdict != Valid || excess == 1 && !caught {
				t.Errorf("separate clocks %t, excess %d: got %s (%v)", separate, excess, r.Verdict, v)
			}
		}
	}
}
