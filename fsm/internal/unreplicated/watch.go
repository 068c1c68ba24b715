package unreplicated

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

const (
	// MaxWatches bounds the watches of one node.
	MaxWatches = 10_000
	// MaxWatched bounds the budgets of one watch.
	MaxWatched = 1024
)

// ErrWatches is returned when a node has MaxWatches watches. Package fsm exports it.
var ErrWatches = errors.New("fsm: too many watches")

// Watches is the set of a node's watches. It is safe for concurrent use.
type Watches struct {
	state   State
	changed chan struct{} // size 1: signals are coalesced

	// mu is never held together with the state's lock.
	mu       sync.Mutex
	byBudget map[string]map[*Watch]struct{}
	count    int
}

// Watch records which of its budgets have changed since the last call of Take. It never misses the
// last change, its memory is bounded by the number of budgets, and a slow reader delays nobody.
type Watch struct {
	all     *Watches
	budgets []string
	changed chan struct{}       // size 1: signals are coalesced
	dirty   map[string]struct{} // the budgets that have changed; guarded by all.mu
}

// Revision is the latest revision of a budget and its ancestors, or 0 if it does not exist.
type Revision struct {
	Budget   string
	Revision uint64
}

// NewWatches returns an empty set.
func NewWatches(state State) *Watches {
	return &Watches{state: state, changed: make(chan struct{}, 1),
		byBudget: map[string]map[*Watch]struct{}{}}
}

// Changed returns a channel, for one reader, that is signalled when any budget has changed.
func (ws *Watches) Changed() <-chan struct{} { return ws.changed }

// Add starts a watch on 1..MaxWatched budgets, which need not exist. All of them initially count as
// changed. Add fails with ErrWatches if there are too many watches. The caller closes the watch.
func (ws *Watches) Add(budgets []string) (*Watch, error) {
	w := &Watch{all: ws, budgets: slices.Compact(slices.Sorted(slices.Values(budgets))),
		changed: make(chan struct{}, 1), dirty: map[string]struct{}{}}
	if n := len(w.budgets); n < 1 || n > MaxWatched {
		return nil, fmt.Errorf("fsm: %d budgets to watch, must be 1..%d", n, MaxWatched)
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.count >= MaxWatches {
		return nil, fmt.Errorf("%w: %d is the most", ErrWatches, MaxWatches)
	}
	ws.count++
	for _, name := range w.budgets {
		if ws.byBudget[name] == nil {
			ws.byBudget[name] = map[*Watch]struct{}{}
		}
		ws.byBudget[name][w] = struct{}{}
		w.dirty[name] = struct{}{}
	}
	signal(w.changed)
	return w, nil
}

// Notify reports that some budgets have changed.
func (ws *Watches) Notify(names []string) {
	if len(names) == 0 {
		return
	}
	signal(ws.changed)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, name := range names {
		for w := range ws.byBudget[name] {
			w.dirty[name] = struct{}{}
			signal(w.changed)
		}
	}
}

// Wake signals Changed without a change of any budget.
func (ws *Watches) Wake() { signal(ws.changed) }

// NotifyAll reports that any budget may have changed.
func (ws *Watches) NotifyAll() {
	signal(ws.changed)
	ws.mu.Lock()
	names := slices.Collect(maps.Keys(ws.byBudget))
	ws.mu.Unlock()
	ws.Notify(names)
}

// Changed returns a channel that is signalled when Take has something to return.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// Take returns the current revisions of the budgets that changed since the last call, by name.
func (w *Watch) Take() []Revision {
	w.all.mu.Lock()
	names := slices.Sorted(maps.Keys(w.dirty))
	clear(w.dirty)
	select {
	case <-w.changed: // the signal of a change that is among the names
	default:
	}
	w.all.mu.Unlock()
	revisions := make([]Revision, len(names))
	// The revisions are read after the names, so a change in between is reported twice, not lost.
	view := w.all.state.RLock()
	defer w.all.state.RUnlock()
	for i, name := range names {
		revisions[i] = Revision{name, view.Revision(name)}
	}
	return revisions
}

// Close ends the watch. It is idempotent.
func (w *Watch) Close() {
	ws := w.all
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if _, open := ws.byBudget[w.budgets[0]][w]; !open {
		return
	}
	ws.count--
	for _, name := range w.budgets {
		delete(ws.byBudget[name], w)
		if len(ws.byBudget[name]) == 0 {
			delete(ws.byBudget, name)
		}
	}
}
