package rpc

import (
	"slices"
	"sync"
)

// Watchers watches any number of budgets. A stream carries at most maxWatched, so it has one
// Watcher for every maxWatched budgets. It is safe for concurrent use.
type Watchers struct {
	newWatcher func() *Watcher

	mu  sync.Mutex
	all []*Watcher // bounded by the budgets that were watched at one time
}

// NewWatchers returns a set that calls newWatcher whenever it needs another stream. The callbacks
// of different watchers run concurrently.
func NewWatchers(newWatcher func() *Watcher) *Watchers { return &Watchers{newWatcher: newWatcher} }

// Add is Watcher.Add, on the stream that has the budget or else on the first one with room.
func (ws *Watchers) Add(budget string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	i := ws.indexLocked(budget)
	if i < 0 {
		i = slices.IndexFunc(ws.all, (*Watcher).hasRoom)
	}
	if i < 0 {
		i, ws.all = len(ws.all), append(ws.all, ws.newWatcher())
	}
	ws.all[i].Add(budget)
}

// Remove ends what Add began for one limiter.
func (ws *Watchers) Remove(budget string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if i := ws.indexLocked(budget); i >= 0 {
		ws.all[i].Remove(budget)
	}
}

// Close ends all streams. Add must not be called any more.
func (ws *Watchers) Close() {
	ws.mu.Lock()
	all := ws.all
	ws.mu.Unlock()
	for _, w := range all {
		w.Close()
	}
}

func (ws *Watchers) indexLocked(budget string) int {
	return slices.IndexFunc(ws.all, func(w *Watcher) bool { return w.has(budget) })
}

func (w *Watcher) has(budget string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.limiters[budget] > 0
}

func (w *Watcher) hasRoom() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.limiters) < maxWatched
}
