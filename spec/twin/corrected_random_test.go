package twin

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leased-io/leased/internal/testing/testseed"
)

// chargeOf is a charge of the proof: what a lease may spend, and until when.
type chargeOf struct {
	h        *holder
	lease    *held
	n, until int64
	back     int64 // given up, and not returned yet
}

// correcting is a run of a limit that is corrected again and again, with the charges of the proof's
// rule, one for each lease, which are added up whenever something is granted.
type correcting struct {
	w       *world
	r       *rand.Rand
	p       *policy
	began   int64 // when p came into force
	holders []*holder
	charges []*chargeOf
}

// left is what the rule lets p grant now.
func (c *correcting) left() int64 {
	left, since := c.p.amount, max(c.began, c.p.window*c.p.span)
	for _, o := range c.charges {
		if own := o.lease.limit == c.p; own && o.lease.window == c.p.window || !own && o.until > since {
			left -= o.n
		}
	}
	return max(0, left)
}

// ask is a request for n credits, or for more than are left.
func (c *correcting) ask(n func(left int64) int64) {
	h := c.holders[c.r.IntN(len(c.holders))]
	h.seq++
	attempt := h.send()
	var l []*held
	c.w.entry(func() {
		if got := n(c.left()); got > 0 {
			l = h.charge(got, c.p)
		} else {
			h.deny(c.p)
			c.w.entryEvents[len(c.w.entryEvents)-1].Amount = 0
		}
	})
	if l == nil {
		return
	}
	h.accept(attempt, l...)
	o := &chargeOf{h: h, lease: l[0], n: l[0].amount, until: l[0].end}
	if c.w.now+3*ms-l[0].sent < life(l[0].ttl) {
		h.admit(l[0], 1+c.r.Int64N(l[0].left))
		if o.back = l[0].left; o.back > 0 {
			h.giveUp(l[0], o.back)
		}
	}
	h.expire(l...)
	c.charges = append(c.charges, o)
}

// report returns what a holder gave up of a lease, and settles its limit if that was replaced.
func (c *correcting) report() {
	if len(c.charges) == 0 {
		return
	}
	o := c.charges[c.r.IntN(len(c.charges))]
	c.w.entry(func() {
		if o.until <= c.w.t || o.back == 0 {
			return
		}
		o.h.takeBack(o.lease, o.back)
		if o.n, o.back = o.n-o.back, 0; o.lease.limit == c.p {
			return
		}
		o.h.settle(o.lease.limit, false)
		for _, other := range c.charges {
			if other.h == o.h && other.lease.limit == o.lease.limit {
				other.until, other.back = min(other.until, c.w.t+1), 0
			}
		}
	})
}

func (c *correcting) correct() {
	per := []int64{300 * ms, second, 7 * second}[c.r.IntN(3)]
	next := perWindow(20+c.r.Int64N(80), per)
	c.w.correct(slices.DeleteFunc([]*policy{c.p}, func(p *policy) bool { return p == nil }), next)
	c.p, c.began = next, c.w.t
}

// TestCorrectionsRandomly: random runs by the proof's rule are accepted, and refused once their
// last grant is of a credit more than the rule lets it be.
func TestCorrectionsRandomly(t *testing.T) {
	late := 0
	for seed := range testseed.Range(t, 300) {
		for more, want := range []Verdict{Valid, Invalid} {
			c := &correcting{w: upgraded(), r: rand.New(rand.NewPCG(seed, 11))}
			c.correct()
			app := c.w.process("app")
			for range 3 {
				c.holders = append(c.holders, c.w.open(app, "team", ""))
			}
			for range 30 {
				c.w.sleep(c.r.Int64N(100 * ms))
				switch n := c.r.IntN(10); {
				case n < 6:
					c.ask(func(left int64) int64 { return min(left, 1+c.r.Int64N(30)) })
				case n < 9:
					c.report()
				default:
					c.correct()
				}
			}
			c.ask(func(left int64) int64 {
				if left < c.p.amount {
					late += more
				}
				return left + int64(more)
			})
			r, err := checkFiles(t, c.w.files, Options{})
			if err != nil || r.Verdict != want {
				t.Fatalf("seed %d, %d more: got %v %v, want %v: %v", seed, more, r.Verdict, r.Violation,
					want, err)
			}
			wantSameWhenFolded(t, c.w.files, r, "seed %d, %d more", seed, more)
		}
	}
	if late < 100 {
		t.Errorf("only %d runs end with a limit that has less than its amount", late)
	}
}
