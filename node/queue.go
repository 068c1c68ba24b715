package node

import (
	"slices"
	"sync"

	"github.com/leased-io/leased/transport"
)

const (
	// turn is how many commands a caller puts into an entry at a time: one batch.
	turn = transport.MaxBatch
	// crowdedFor is for how many entries after another caller was served each gets one turn only, and
	// a caller that has used up its allowance a piece. So an entry that a caller with little to say
	// has to wait for is short.
	crowdedFor = 64
	// maxAllowance is how many commands a caller may have in entries beyond a piece in each: what a
	// program with a thousand limiters asks when a window begins. As many as regained come back with
	// each entry.
	maxAllowance, regained = 2 * turn, 8
	// allowances is how many of them a queue has. Callers with the same one share it.
	allowances = 256
	// few is how many callers an entry may have for another one to follow it at once. With many, two
	// entries that took turns would have half of the callers each, and cost two rounds of fsyncs.
	few = 4
)

// queue has the proposals that wait for an entry, in a line for each caller. Entries take from the
// lines in turn, so that a caller waits for those of its own, and for one turn of each other.
type queue struct {
	// arrived has something when proposals wait. Size 1.
	arrived chan struct{}
	// follows has something when a caller waits that has little to say, and nothing in the latest
	// entry: it need not wait for that. Size 1.
	follows chan struct{}

	mu    sync.Mutex
	lines map[transport.Caller]*line // that have proposals
	next  []*line                    // the same, in the order of their turns
	// last is the caller that was served last, and crowded for how many entries more than one count as
	// present.
	last    transport.Caller
	crowded int
	// latest has the callers of the latest entry. It is empty if they are more than a few.
	latest  []transport.Caller
	passed  bool // the latest entry had nothing of callers with much to say
	entries int  // taken so far
	spent   [allowances]allowance
}

// allowance is what callers have used of their maxAllowance, as of an entry.
type allowance struct{ used, entry int }

type line struct {
	caller  transport.Caller
	waiting []*proposal // the oldest first
	// resume is the first entry that this caller may share with a light caller. A command that
	// cannot be split, such as a batch of direct decisions, can use up the turns of several entries.
	resume int
}

func newQueue() *queue {
	return &queue{
		arrived: make(chan struct{}, 1),
		follows: make(chan struct{}, 1),
		lines:   map[transport.Caller]*line{},
	}
}

// add puts the proposals of one call at the end of its caller's line.
func (q *queue) add(c transport.Caller, all ...*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lines[c]
	if l == nil {
		l = &line{caller: c}
		q.lines[c], q.next = l, append(q.next, l)
	}
	l.waiting = append(l.waiting, all...)
	tell(q.arrived)
	if len(q.latest) > 0 && !slices.Contains(q.latest, c) && q.light(c) {
		tell(q.follows)
	}
}

func tell(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// take returns the proposals of the next entry. All that has arrived by now is among them, unless
// that is too much. One that follows an entry before that is answered is for callers with little to
// say. The others have their turn in the entry after it.
func (q *queue) take(following bool) (batch []*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.entries++
	q.crowded = max(0, q.crowded-1)
	q.latest = q.latest[:0]
	for _, l := range q.next {
		q.note(l.caller)
		if len(q.next) <= few {
			q.latest = append(q.latest, l.caller)
		}
	}
	select {
	case <-q.follows: // it told of a proposal that is taken now
	default:
	}
	lightWaits := q.crowded > 0 &&
		slices.ContainsFunc(q.next, func(l *line) bool { return q.light(l.caller) })
	q.passed = following && !q.passed
	for n, turns := 0, len(q.next); n < maxBatch && len(q.next) > 0; turns-- {
		if turns <= 0 && (q.passed || q.crowded > 0) {
			break // each had its turn
		}
		l := q.next[0]
		q.next = q.next[1:]
		if (q.passed || lightWaits && q.entries < l.resume) && !q.light(l.caller) {
			q.next = append(q.next, l)
			continue
		}
		had, most := 0, q.turnOf(l.caller)
		for had < most && len(l.waiting) > 0 && n < maxBatch {
			p := l.waiting[0]
			l.waiting[0], l.waiting = nil, l.waiting[1:]
			batch = append(batch, p)
			had, n = had+p.weight, n+p.weight
		}
		q.allowanceOf(l.caller).used += had
		l.resume = q.entries + had/most
		if len(l.waiting) > 0 {
			q.next = append(q.next, l)
		} else {
			delete(q.lines, l.caller)
		}
	}
	if len(q.next) > 0 {
		tell(q.arrived)
	}
	return batch
}

// expectsLightCaller reports whether a light caller was active recently, and would get an entry of
// its own on arrival.
func (q *queue) expectsLightCaller() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.crowded > 0 && len(q.latest) > 0
}

// turnOf returns how many commands of a caller the next entry takes at a time.
func (q *queue) turnOf(c transport.Caller) int {
	if q.crowded == 0 {
		return turn
	}
	return min(turn, max(piece, maxAllowance-q.allowanceOf(c).used))
}

func (q *queue) allowanceOf(c transport.Caller) *allowance {
	a := &q.spent[c.Number()%allowances]
	a.used = min(maxAllowance, max(0, a.used-regained*(q.entries-a.entry)))
	a.entry = q.entries
	return a
}

// light reports whether a caller has little to say.
func (q *queue) light(c transport.Caller) bool { return q.allowanceOf(c).used < maxAllowance/2 }

// note counts a caller as present. Callers with much to say need not make room for each other, and
// the node itself counts for nobody.
func (q *queue) note(c transport.Caller) {
	if c == q.last || c == (transport.Caller{}) {
		return
	}
	if q.last != (transport.Caller{}) && (q.light(c) || q.light(q.last)) {
		q.crowded = crowdedFor
	}
	q.last = c
}
