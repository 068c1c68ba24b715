package replay

import (
	"container/heap"
	"time"
)

// maxPending bounds the requests that a startSorter holds. A request is replayed late if more than
// this many others started and ended while it ran.
const maxPending = 100_000

// startSorter puts requests that were logged when they ended into the order in which they started.
type startSorter struct {
	emit    func(*request)
	pending pendingHeap
	added   int64
}

type pendingRequest struct {
	start   time.Time
	serial  int64 // keeps the order of the log among equal times
	request *request
}

// add takes a copy of r, whose start is the time at which it ended.
func (s *startSorter) add(r *request) {
	slot := 0
	if len(s.pending) == maxPending {
		s.emit(s.pending[0].request)
	} else {
		slot = len(s.pending)
		s.pending.Push(pendingRequest{request: &request{labels: make([][]byte, len(r.labels))}})
	}
	c := s.pending[slot].request
	c.start, c.duration, c.usageOnly = r.start.Add(-r.duration), r.duration, r.usageOnly
	c.file, c.line, c.tick = r.file, r.line, r.tick
	c.costs = append(c.costs[:0], r.costs...)
	c.budget, c.plan = append(c.budget[:0], r.budget...), append(c.plan[:0], r.plan...)
	for i, label := range r.labels {
		c.labels[i] = append(c.labels[i][:0], label...)
	}
	s.added++
	s.pending[slot] = pendingRequest{c.start, s.added, c}
	heap.Fix(&s.pending, slot)
}

// flush emits all pending requests.
func (s *startSorter) flush() {
	for len(s.pending) > 0 {
		s.emit(s.pending[0].request)
		heap.Pop(&s.pending)
	}
}

// pendingHeap implements heap.Interface, with the earliest start first.
type pendingHeap []pendingRequest

func (h *pendingHeap) Len() int      { return len(*h) }
func (h *pendingHeap) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *pendingHeap) Push(p any)    { *h = append(*h, p.(pendingRequest)) }

func (h *pendingHeap) Less(i, j int) bool {
	p, q := &(*h)[i], &(*h)[j]
	order := p.start.Compare(q.start)
	return order < 0 || order == 0 && p.serial < q.serial
}

func (h *pendingHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
