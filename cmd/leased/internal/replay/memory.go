package replay

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

const (
	// DefaultMaxKeys is the default of Options.MaxKeys: see docs/reference/system-limits.md.
	DefaultMaxKeys = 1_000_000
	// NoMaxKeys as Options.MaxKeys disables every check of keys and memory.
	NoMaxKeys = math.MaxInt
	// chargesPerKey bounds the average number of charges that accounts hold, each of 16 bytes.
	chargesPerKey = 16

	// The number of requests between two counts of the keys, and of their charges.
	keyCountRequests    = 1 << 10
	chargeCountRequests = 1 << 20

	// minKeysForCap lets a replay whose memory will hardly grow run close to a memoryCap.
	minKeysForCap = 20_000

	maxKeysHint = "raise --max-keys if there is enough memory"
)

// memoryGuard passes requests to engines until their state is too large.
type memoryGuard struct {
	clock    *clock // of the last request
	levels   []guardedLevel
	maxKeys  int
	root     fs.FS
	caps     []memoryCap
	requests int
	failure  atomic.Pointer[error]
}

// guardedLevel is a keyed level, and the clock of its engine.
type guardedLevel struct {
	*level
	clock *clock
}

func newMemoryGuard(e *engine, maxKeys int) *memoryGuard {
	g, seen := &memoryGuard{clock: &e.clock, maxKeys: maxKeys, root: os.DirFS("/")}, map[*level]bool{}
	if maxKeys != NoMaxKeys {
		g.caps = findMemoryCaps(g.root)
	}
	for _, t := range e.targets {
		for _, lv := range t.levels {
			if !seen[lv] && lv.budget.Keyed {
				seen[lv], g.levels = true, append(g.levels, guardedLevel{lv, &t.engine.clock})
			}
		}
	}
	return g
}

func (g *memoryGuard) add(e *engine, r *request) {
	if g.err() != nil {
		return
	}
	g.clock = &e.clock
	e.add(r)
	if g.requests++; g.requests%keyCountRequests == 0 {
		g.countKeys()
	}
	if g.requests%chargeCountRequests == 0 {
		g.countCharges(chargesPerKey * min(max(g.maxKeys, DefaultMaxKeys), math.MaxInt/chargesPerKey))
	}
}

// err returns why the replay has stopped, or nil. It may run concurrently with add.
func (g *memoryGuard) err() error {
	if err := g.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (g *memoryGuard) fail(what, hint string) {
	at := g.clock.calendar(g.clock.now).UTC().Format("2006-01-02 15:04:05 MST")
	g.failure.CompareAndSwap(nil, new(fmt.Errorf("by %s, the log has %s: replay a shorter period or "+
		"a part of the keys, select one budget with --budget, or %s", at, what, hint)))
}

func (g *memoryGuard) countKeys() {
	keys := 0
	for _, lv := range g.levels {
		keys += len(lv.keys)
	}
	if keys > g.maxKeys {
		largest := slices.MaxFunc(g.levels,
			func(a, b guardedLevel) int { return len(a.keys) - len(b.keys) })
		g.fail(fmt.Sprintf("more than %s (most in budget %q)", impact.Count(int64(g.maxKeys), "key"),
			largest.budget.Name), maxKeysHint)
	}
	if keys < minKeysForCap {
		return
	}
	if limit := nearlyReached(g.root, g.caps); limit > 0 {
		g.fail(fmt.Sprintf("too many keys (%d) for the process's memory limit of %d MiB", keys,
			limit>>20), "raise that limit (--max-keys 0 disables this check)")
	}
}

// countCharges frees the expired charges of idle keys, and fails if more than a limit remain.
func (g *memoryGuard) countCharges(limit int) {
	charges := 0
	for _, lv := range g.levels {
		for _, k := range lv.keys {
			for i := range k.accounts {
				a := &k.accounts[i]
				if lv.limits[i].base.spec.Kind != budget.KindBucket { // whose charges wait for a refill
					a.charges.Expire(lv.clock.now)
					a.demand.Charges.Expire(lv.clock.now)
				}
				charges += cap(a.charges.List) + cap(a.demand.Charges.List)
			}
		}
	}
	if charges > limit {
		g.fail("too many keys with many requests within the period of a limit", maxKeysHint)
	}
}
