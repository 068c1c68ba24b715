package parts

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// batchesPerPeriod bounds the memory of a Pool. Parts that are spent within 1/batchesPerPeriod of a
// period form one batch, which is free again a period after the last of them.
const batchesPerPeriod = 128

// Pool tracks which of a limiter's parts are free (P2). Its times are readings of a monotonic
// clock, in nanoseconds, and must not decrease. The zero value has no parts.
type Pool struct {
	size   budget.Credits
	period time.Duration
	reuse  time.Duration // period plus the drift of the limiter's clock

	batches []batch        // the spent parts that are not free yet, oldest first
	busy    budget.Credits // their sum, which may exceed size
	last    Use            // the id of the latest batch

	cooldown Cooldown // of the parts that were released since TakeCooldown
}

// Use identifies the batch in which parts were spent.
type Use uint64

type batch struct {
	id               Use
	n                budget.Credits
	closesAt, freeAt int64
}

// Size returns how many parts the pool has.
func (p *Pool) Size() budget.Credits { return p.size }

// Free returns how many parts may be spent, as of the last Advance.
func (p *Pool) Free() budget.Credits { return max(0, p.size-p.busy) }

// Accept applies a grant. Added parts are free at once. The clock runs at most driftPPM parts per
// million fast.
func (p *Pool) Accept(g Grant, driftPPM int64) {
	p.size, p.period = g.Size, g.Period
	p.reuse = g.Period + (g.Period/1_000_000+1)*time.Duration(driftPPM) + 1 // P2
}

// Shrink stops using all but keep parts. It remembers what was spent, so a later grant may restore
// the same parts.
func (p *Pool) Shrink(keep budget.Credits) { p.size = min(p.size, keep) }

// Release gives up all but keep parts: first the free ones, which others can use at once, and then
// the most recently spent ones. The next grant must answer an Ask that is made after this call.
func (p *Pool) Release(now int64, keep budget.Credits) {
	released, step := max(0, p.size-keep), int64(cooldownStep(p.period))
	unused := min(released, p.Free())
	p.size, released = p.size-released, released-unused
	for i := len(p.batches) - 1; i >= 0 && released > 0; i-- {
		n := p.remove(&p.batches[i], released)
		released -= n
		if steps := (max(0, p.batches[i].freeAt-now) + step - 1) / step; steps < CooldownSteps {
			p.cooldown[steps] += n // P4: freeAt includes the drift of this clock
		}
	}
	p.cooldown[0] += unused
}

// TakeCooldown returns the Cooldown for the next Ask, and forgets it.
func (p *Pool) TakeCooldown() (c Cooldown) {
	c, p.cooldown = p.cooldown, Cooldown{}
	return c
}

// Advance frees the parts that were spent a period before now.
func (p *Pool) Advance(now int64) {
	for len(p.batches) > 0 && (p.batches[0].freeAt <= now || p.batches[0].n == 0) {
		p.busy -= p.batches[0].n
		p.batches = p.batches[1:]
	}
}

// Spend spends n parts, at most Free.
func (p *Pool) Spend(now int64, n budget.Credits) Use {
	if len(p.batches) == 0 || now > p.batches[len(p.batches)-1].closesAt {
		p.last++
		p.batches = append(p.batches,
			batch{id: p.last, closesAt: now + int64(p.period/batchesPerPeriod)})
	}
	b := &p.batches[len(p.batches)-1]
	b.n, b.freeAt = b.n+n, now+int64(p.reuse)
	p.busy += n
	return b.id
}

// Refund frees n parts that were spent in u but not used, unless they are free already.
func (p *Pool) Refund(u Use, n budget.Credits) {
	byID := func(b batch, u Use) int { return cmp.Compare(b.id, u) }
	if i, found := slices.BinarySearchFunc(p.batches, u, byID); found {
		p.remove(&p.batches[i], n)
	}
}

// remove takes up to n parts out of a batch, and returns their number.
func (p *Pool) remove(b *batch, n budget.Credits) budget.Credits {
	n = min(n, b.n)
	b.n -= n
	p.busy -= n
	return n
}

// AllFreeAt returns when the most recently spent parts are free. Free must be less than Size.
func (p *Pool) AllFreeAt() int64 { return p.batches[len(p.batches)-1].freeAt }

// FreeAt returns when n parts are free if none is spent until then. It returns false if they are
// free now, or if the pool has fewer.
func (p *Pool) FreeAt(n budget.Credits) (int64, bool) {
	if n <= p.Free() {
		return 0, false
	}
	free, at := p.size-p.busy, int64(math.MinInt64)
	for _, b := range p.batches {
		if b.n > 0 { // Advance frees batches in order, even if an older one has a longer period
			at = max(at, b.freeAt)
		}
		if free += b.n; free >= n {
			return at, true
		}
	}
	return 0, false
}
