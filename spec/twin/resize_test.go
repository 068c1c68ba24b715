package twin

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// TestWindowBoundAfterLoweredBurst: a window that has admitted a burst of 100 may also admit what
// the bucket gains after its burst was lowered, and no more.
func TestWindowBoundAfterLoweredBurst(t *testing.T) {
	credit := func(w *world, p *policy, n int64) {
		w.entry(func() {
			w.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Limit: p.serial, Amount: n})
		})
	}
	for _, c := range []struct {
		name  string
		gain  func(*world, *policy)
		spend int64
		bound int64 // the first burst, the added tokens, and a window's refill at the highest rate
	}{
		{"credit", func(w *world, p *policy) { credit(w, p, 10) }, 10, 100 + 10 + 1},
		{"credit and larger burst", func(w *world, p *policy) {
			credit(w, p, 10)
			w.setBucket(p, 1, 30)
		}, 30, 100 + 10 + 20 + 1},
		{"higher rate", func(w *world, p *policy) {
			w.setBucket(p, 80, 10)
			w.sleep(130 * ms)
		}, 10, 100 + 20},
		{"higher rate twice", func(w *world, p *policy) {
			w.setBucket(p, 80, 10)
			w.setBucket(p, 1, 10)
			w.setBucket(p, 80, 10)
			w.sleep(130 * ms)
		}, 10, 100 + 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := upgraded()
			w.raises = resizesBuckets
			w.entry(nil)
			p := perBucket(100)
			p.amount = 1
			w.putPolicy(p, 0)
			w.until(250 * ms)
			h := w.open(w.process("app"), "team", "")
			spendTimed(h, p, 100)
			w.setBucket(p, 1, 10)
			c.gain(w, p)
			spendTimed(h, p, c.spend)
			var bound int64
			r, err := checkFiles(t, w.files, Options{OnWindow: func(t WindowTally) { bound = t.Bound }})
			if err != nil {
				t.Fatal(err)
			}
			if r.Verdict != Valid || bound != c.bound {
				t.Errorf("got %s (%v) with a bound of %d, want %d", r.Verdict, r.Violation, bound, c.bound)
			}
		})
	}
}

// A credit makes the usage of one key uncertain. It must not loosen the bound of another key.
func TestACreditKeepsTheBoundOfOtherKeys(t *testing.T) {
	credit := func(w *world, p *policy, until int64) {
		w.entry(func() {
			w.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Limit: p.serial, Key: "a",
				Amount: 1, Until: until})
		})
	}
	for name, lower := range map[string]func(*holder, *policy){
		"credit to a lowered bucket": func(a *holder, p *policy) {
			spendTimed(a, p, 50)
			a.w.setBucket(p, 100, 10)
			credit(a.w, p, 0)
		},
		"return to a lowered bucket": func(a *holder, p *policy) {
			l := a.acquireTimed(50, p, 200*ms)
			credit(a.w, p, l.end)
			a.w.setBucket(p, 100, 10)
			a.giveBack(l, 50)
		},
	} {
		for granted, want := range map[int64]Verdict{1: Valid, 80: Invalid} {
			w := upgraded()
			w.raises = resizesBuckets
			w.entry(nil)
			p := perBucket(100)
			p.amount = 100
			w.putPolicy(p, 0)
			w.until(250 * ms)
			app := w.process("app")
			a, other := w.open(app, "team", "a"), w.open(app, "team", "other")
			lower(a, p)
			w.setBucket(p, 100, 100)
			w.until(20 * second)
			w.setBucket(p, 1, 100)
			w.until(200 * second)
			spendTimed(other, p, 100)
			w.setBucket(p, 1, 10)
			w.until(202 * second) // two seconds refill 2 credits, or 200 at the earlier rate
			w.setBucket(p, 1, 100)
			spendTimed(other, p, granted)
			r, err := checkFiles(t, w.files, Options{})
			if err != nil {
				t.Fatal(err)
			}
			if r.Verdict != want {
				t.Errorf("%s, %d granted: got %s (%v), want %s", name, granted, r.Verdict, r.Violation, want)
			}
			if !strings.Contains(strings.Join(r.Unchecked, "\n"), "above a lowered burst") {
				t.Errorf("%s: the report omits the credited key from %q", name, r.Unchecked)
			}
		}
	}
}

// The nodes keep the excess of a key that got a small credit, and refill it at the earlier rate.
// The checker must allow for that while the key is active, and forget the key once it is idle.
func TestACreditedBucketIsInexactUntilItIsIdle(t *testing.T) {
	w := upgraded()
	w.raises = resizesBuckets
	w.entry(nil)
	p := perBucket(100)
	p.amount = 100
	w.putPolicy(p, 0)
	w.until(250 * ms)
	h := w.open(w.process("app"), "team", "a")
	spendTimed(h, p, 60)
	w.setBucket(p, 100, 40)
	w.until(300 * ms)
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Limit: p.serial, Key: "a", Amount: 1})
	})
	w.until(310 * ms)
	w.setBucket(p, 1, 40)
	w.until(500 * ms) // a window ends while the bucket is full and the nodes have an excess
	spendTimed(h, p, 40)
	w.setBucket(p, 1, 1)
	w.until(3 * second)
	w.setBucket(p, 1, 100)
	spendTimed(h, p, 100) // the usage above the burst of 1 has refilled at 100 per second
	w.until(200 * second)
	w.until(400 * second)
	c := newChecker(Options{})
	w.feed(t, c)
	if r := c.conclude(); r.Verdict != Valid {
		t.Errorf("got %s (%v)", r.Verdict, r.Violation)
	}
	if n := len(c.limits[p.serial].kind.(*bucketLimit).buckets); n != 0 {
		t.Errorf("the checker still holds %d buckets", n)
	}
}

// A region's parts slow the refill of the nodes' excess, so the bucket does not count as idle.
func TestPartsKeepACreditedBucketInexact(t *testing.T) {
	w := upgraded()
	w.raises = resizesBuckets
	w.entry(nil)
	p := perBucket(1000)
	p.amount = 100
	w.putPolicy(p, 0)
	w.until(250 * ms)
	east := w.region("east", p, 2010*ms)
	spendTimed(east.holder, p, 1000)
	w.setBucket(p, 100, 200)
	w.until(400 * ms)
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Limit: p.serial, Amount: 1})
	})
	w.until(2300 * ms)
	east.hold(190)
	for at := int64(3); at <= 20; at++ {
		w.until(at * second)
	}
	east.hold(0)
	w.until(22500 * ms)
	w.setBucket(p, 1, 200)
	w.until(22600 * ms)
	spendTimed(east.holder, p, 10)
	w.setBucket(p, 1, 1)
	w.until(40 * second)
	w.setBucket(p, 1, 1000)
	spendTimed(east.holder, p, 1000)
	checkValid(t, w, 2010, Options{})
}

// spendTimed leases and admits n credits, and waits until the lease has ended.
func spendTimed(h *holder, p *policy, n int64) {
	l := h.acquireTimed(n, p, 10*ms)
	h.admit(l, n)
	h.expire(l)
	h.w.until(l.end)
}
