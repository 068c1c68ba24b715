package budget

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/test/testseed"
)

// roundedCharges returns exact charges as a set with a rounding must list them.
func roundedCharges(exact map[Instant]Credits, r Rounding) (list []Out) {
	merged := map[Instant]Credits{}
	for until, n := range exact {
		merged[r.Round(until)] += n
	}
	for _, until := range slices.Sorted(maps.Keys(merged)) {
		if merged[until] > 0 {
			list = append(list, Out{until, merged[until]})
		}
	}
	return list
}

// TestCompactedChargesAgainstMap applies random operations to a set that is packed and coarsened,
// and to a map of exact expiries. The set must always have the map's charges, rounded once.
func TestCompactedChargesAgainstMap(t *testing.T) {
	const step = 7
	for seed := range testseed.Range(t, 150) {
		r := rand.New(rand.NewPCG(seed, 0))
		var c Charges
		exact, now := map[Instant]Credits{}, Instant(0)
		span, largest := 4<<r.IntN(8), Credits(1)<<r.IntN(44)
		listed, size := 2+r.IntN(MaxListed-1), 26<<r.IntN(4)
		draw := func() Instant { return now + step*Instant(1+r.IntN(span)) }
		for range 300 {
			if len(c.List) >= listed {
				c.Pack(step, listed/2)
			}
			if len(c.Packed) > size {
				c = c.Coarsen(size, MaxGridSteps)
			}
			before, snapshot, from := c.Clone(), slices.Clone(c.Unpacked()), draw()
			if held := slices.Sorted(maps.Keys(exact)); len(held) > 0 {
				from = held[r.IntN(len(held))]
			}
			n := 1 + Credits(r.Int64N(int64(largest)))
			switch op, to := r.IntN(8), draw(); {
			case op == 0:
				now += step * Instant(r.IntN(span/4+1))
				maps.DeleteFunc(exact, func(until Instant, _ Credits) bool { return c.Round(until) <= now })
				c.Expire(now)
			case op > 3 || exact[from] == 0:
				c.Add(to, n)
				exact[to] += n
			default:
				n = min(n, exact[from])
				if c.Remove(from, c.At(c.Round(from))+1) ||
					op == 1 && !c.Move(from, to, n) || op > 1 && !c.Remove(from, n) {
					t.Fatalf("seed %d: removing %d until %d from %v", seed, n, from, snapshot)
				}
				if exact[from] -= n; op == 1 {
					exact[to] += n
				}
				maps.DeleteFunc(exact, func(_ Instant, n Credits) bool { return n == 0 })
			}
			want := roundedCharges(exact, c.Rounding())
			if err := c.Check(step); err != nil || !slices.Equal(c.Unpacked(), want) ||
				!slices.Equal(before.Unpacked(), snapshot) {
				t.Fatalf("seed %d: got %v, want %v, after %v: %v", seed, c.Unpacked(), want, snapshot, err)
			}
			checkQueries(t, seed, c, exact, [3]Instant{draw(), draw(), draw()})
		}
	}
}

func checkQueries(t *testing.T, seed uint64, c Charges, exact map[Instant]Credits, at [3]Instant) {
	t.Helper()
	list := roundedCharges(exact, c.Rounding())
	var sum, after, exactly Credits
	shortened := map[Instant]Credits{}
	for _, o := range list {
		if sum += o.N; o.Until > at[0] {
			after += o.N
		} else if o.Until == at[0] {
			exactly = o.N
		}
		if c.Round(at[0]) <= o.Until && o.Until <= c.Round(at[1]) {
			o.Until = min(o.Until, c.Round(at[2]))
		}
		shortened[o.Until] += o.N
	}
	var decoded PackedCharges
	if c.Sum != sum || c.After(at[0]) != after || c.At(at[0]) != exactly ||
		len(list) > 0 && (c.First() != list[0] || c.Last() != list[len(list)-1].Until) ||
		decoded.UnmarshalBinary([]byte(c.Packed)) != nil || decoded != c.Packed {
		t.Fatalf("seed %d: a query at %d is wrong for %v: %+v", seed, at[0], list, c)
	}
	got, want := c.Shortened(at[0], at[1], at[2], nil), roundedCharges(shortened, Rounding{})
	if !slices.Equal(got.Unpacked(), want) || got.Sum != sum || got.Check(7) != nil {
		t.Fatalf("seed %d: %v shortened by %v is %v, want %v", seed, list, at, got.Unpacked(), want)
	}
}

// FuzzPackedCharges: whatever a damaged snapshot has, it is rejected or can be read.
func FuzzPackedCharges(f *testing.F) {
	c := Charges{List: []Out{{7, 1}, {70, 1000}, {77, 1}}}
	c.Pack(7, 1)
	for cut := range len(c.Packed) {
		f.Add([]byte(c.Packed[cut:]))
		f.Add([]byte(c.Packed[:cut] + "\x80" + c.Packed[cut+1:]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c := Charges{List: []Out{{77, 1}}}
		if c.Packed.UnmarshalBinary(data) != nil || c.Check(7) != nil {
			return
		}
		if all := c.Unpacked(); c.First() != all[0] {
			t.Errorf("the first charge of %v is %v", all, c.First())
		}
	})
}

// TestFullAtCountsPackedCharges: after the latest leases were returned, a bucket once seemed to be
// full before it had refilled an earlier one.
func TestFullAtCountsPackedCharges(t *testing.T) {
	l := Budget{Limits: []Limit{{Metric: "m", Kind: KindBucket, Amount: 1000, Per: time.Hour}}}.
		Canonical().Limits[0]
	step := l.RoundExpiry(1)
	var listed, packed Account
	for i := range Instant(MaxListed) {
		n := Credits(1)
		if i == 6 {
			n = 500
		}
		listed.Timed.Add((500+i)*step, n)
	}
	packed.Timed = listed.Timed.Clone()
	packed.Timed.Pack(step, MaxListed/2)
	for _, a := range []*Account{&listed, &packed} {
		for i := Instant(MaxListed / 2); i < MaxListed; i++ {
			a.Timed.Remove((500+i)*step, 1)
		}
		a.Tokens = 1000 - a.Timed.Sum
	}
	if got, want := l.FullAt(packed, 0), l.FullAt(listed, 0); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}
