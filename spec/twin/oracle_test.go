package twin_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testseed"
)

// The oracle's times are in steps of 10 ms, so that events often coincide exactly with a bound.
const (
	oraclePeriod = 100
	oracleTTL    = 60
)

// oracle knows the exact fate of every credit of one account.
type oracle struct {
	kind      string
	cap, rate int
	credits   []credit
}

// credit is held until the time at, when it is spent or returned.
type credit struct {
	at    int
	spent bool
}

// used returns how much of the cap the spent credits take up at a time, by the limit's definition.
func (o *oracle) used(now int) int {
	spentSince := func(from int) (n int) {
		for _, c := range o.credits {
			if c.spent && from <= c.at && c.at <= now {
				n++
			}
		}
		return n
	}
	if o.kind == twin.KindSliding {
		return spentSince(now - oraclePeriod + 1)
	}
	most := 0
	for _, c := range o.credits {
		if c.at <= now {
			most = max(most, spentSince(c.at)-o.rate*(now-c.at)/oraclePeriod)
		}
	}
	return most
}

// available returns the most that a grant may have, whenever the held credits are spent.
func (o *oracle) available(now int) int {
	n := o.cap - o.used(now)
	for _, c := range o.credits {
		if c.at > now {
			n--
		}
	}
	return n
}

func (o *oracle) overshoots() bool {
	for _, c := range o.credits {
		if o.used(c.at) > o.cap {
			return true
		}
	}
	return false
}

// generate returns a random history, in which grants exceed what is available by at most excess.
func (o *oracle) generate(rng *rand.Rand, excess int) string {
	const end = 4 * oraclePeriod
	var lines [end + oracleTTL]string
	add := func(at int, format string, args ...any) {
		lines[at] += fmt.Sprintf("%d0ms %s\n", at, fmt.Sprintf(format, args...))
	}
	if o.kind == twin.KindSliding {
		add(0, "limit per=1s shape=sliding amount=%d", o.cap)
	} else {
		add(0, "limit per=1s shape=bucket amount=%d burst=%d", o.rate, o.cap)
	}
	for now, lease := 1, 0; now < end; now += rng.IntN(20) {
		most := o.available(now) + excess
		if most <= 0 {
			continue
		}
		lease++
		left := min(most, 1+rng.IntN(2*most))
		add(now, "acquire amount=%d ttl=%d0ms", left, oracleTTL)
		for at := now; left > 0; {
			at += rng.IntN(2) * rng.IntN(now+oracleTTL-at)
			n, spent := 1+rng.IntN(left), lease == 1 || rng.IntN(5) > 0
			if spent {
				add(at, "admit lease=%d n=%d", lease, n)
			} else {
				add(at, "give_up lease=%d n=%d", lease, n)
				add(at, "return lease=%d amount=%d", lease, n)
			}
			for range n {
				o.credits = append(o.credits, credit{at, spent})
			}
			left -= n
		}
	}
	return strings.Join(lines[:], "")
}

// TestBoundAgainstOracle compares the fourth check with the exact spending times. A history with an
// excessive grant that led to no overshoot may have either verdict.
func TestBoundAgainstOracle(t *testing.T) {
	for _, kind := range []string{twin.KindSliding, twin.KindBucket} {
		t.Run(kind, func(t *testing.T) {
			dir, overshoots := t.TempDir(), 0
			for seed := range testseed.Range(t, 100) {
				rng := rand.New(rand.NewPCG(seed, 0))
				o := oracle{kind: kind, cap: 1 + rng.IntN(10), rate: 1 + rng.IntN(20)}
				excess := int(seed % 2)
				history := o.generate(rng, excess)
				want := "valid"
				switch overshot := o.overshoots(); {
				case overshot && excess == 0:
					t.Fatalf("seed %d: the oracle's lawful history overshoots:\n%s", seed, history)
				case overshot:
					want = twin.AnyInterval
					overshoots++
				case excess > 0:
					continue
				}
				r, err := twin.Check(record(t, history).write(dir))
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				if got := outcomeOf(r); got != want {
					t.Fatalf("seed %d: got %s, want %s: %q\n%s", seed, got, want,
						r.Summary(), history)
				}
			}
			if overshoots < 10 {
				t.Errorf("only %d histories had an overshoot", overshoots)
			}
		})
	}
}
