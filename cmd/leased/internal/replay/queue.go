package replay

import "github.com/leased-io/leased/budget"

const (
	// A batch is full at batchRequests, or when its labels have batchBytes.
	batchRequests = 4096
	batchBytes    = 256 << 10
	// maxBatches holds the records that a log releases at once with its default sort buffer, so that
	// it can read the next ones while these are decided.
	maxBatches = 64
)

// queue passes requests in order from the goroutine that reads to the one that decides. The sender
// blocks while all batches are in use.
type queue struct {
	current    *batch
	full, free chan *batch
}

// batch has requests and the memory that they refer to.
type batch struct {
	requests []request
	labels   [][]byte
	costs    []budget.Credits
	text     []byte
}

func newQueue() *queue {
	q := &queue{&batch{}, make(chan *batch, maxBatches), make(chan *batch, maxBatches)}
	for range maxBatches - 1 {
		q.free <- &batch{}
	}
	return q
}

// send adds a copy of r.
func (q *queue) send(r *request) {
	b := q.current
	if b.add(r); len(b.requests) == batchRequests || len(b.text) >= batchBytes {
		q.full <- b
		q.current = <-q.free
	}
}

// add appends a copy of r.
func (b *batch) add(r *request) {
	c := *r
	for _, label := range r.labels {
		b.labels = append(b.labels, b.clone(label))
	}
	b.costs = append(b.costs, r.costs...)
	c.labels, c.costs = b.labels[len(b.labels)-len(r.labels):], b.costs[len(b.costs)-len(r.costs):]
	c.budget, c.plan = b.clone(r.budget), b.clone(r.plan)
	b.requests = append(b.requests, c)
}

// reset empties the batch, and keeps its memory.
func (b *batch) reset() { *b = batch{b.requests[:0], b.labels[:0], b.costs[:0], b.text[:0]} }

func (b *batch) clone(text []byte) []byte {
	b.text = append(b.text, text...)
	return b.text[len(b.text)-len(text):]
}

// close sends the last batch.
func (q *queue) close() {
	q.full <- q.current
	close(q.full)
}

// receive calls handle for each request until the queue is closed. Handle must not keep it.
func (q *queue) receive(handle func(*request)) {
	for b := range q.full {
		for i := range b.requests {
			handle(&b.requests[i])
		}
		b.reset()
		q.free <- b
	}
}
