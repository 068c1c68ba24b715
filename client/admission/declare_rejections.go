package admission

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	// redeclareWindow is how long after a rejection an unmarked declaration counts as its result.
	redeclareWindow = 2 * time.Second
	// maxRejectedBudgets bounds a generation of rejections, because callers choose the names.
	maxRejectedBudgets = 4096
)

// rejections has the time at which a request for each budget was last rejected as invalid, or
// because the budget was missing. A caller declares the budget again after such a rejection.
//
// It remembers at least the last maxRejectedBudgets budgets. The zero value is empty.
type rejections struct {
	mu sync.Mutex
	// The keys are hashes, because an invalid name can be long. When current is full, it replaces
	// previous.
	current, previous map[uint64]time.Time
}

func (r *rejections) record(name string, outcome Outcome) {
	if outcome != Invalid && outcome != UnknownBudget {
		return
	}
	key := maphash.String(hashSeed, name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil || len(r.current) >= maxRejectedBudgets {
		r.current, r.previous = map[uint64]time.Time{}, r.current
	}
	r.current[key] = time.Now()
}

func (r *rejections) isRecent(name string) bool {
	key, since := maphash.String(hashSeed, name), time.Now().Add(-redeclareWindow)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current[key].After(since) || r.previous[key].After(since)
}
