package twin

// maxPooled bounds a pool. It covers what one fold or a few batches release.
const maxPooled = 4096

// pool keeps large objects for reuse. Each decision would otherwise allocate several events, and
// their allocation and collection would take a third of a check.
type pool[T any] struct{ free []*T }

// get returns an object, which may have the contents of its last use.
func (p *pool[T]) get() *T {
	if len(p.free) == 0 {
		return new(T)
	}
	last := len(p.free) - 1
	x := p.free[last]
	p.free[last], p.free = nil, p.free[:last]
	return x
}

// put takes an object to which nothing else refers. It ignores nil.
func (p *pool[T]) put(x *T) {
	if x != nil && len(p.free) < maxPooled {
		p.free = append(p.free, x)
	}
}

// pools are the pools of a model.
type pools struct {
	events pool[Located]
	kept   pool[keptEvent]
	terms  pool[window]
	// wholeLeases is maxWholeLeases, except in tests.
	wholeLeases int
	// Forgotten leases share noDetails. Its lastReport must stay nil, and its timedTerm must never
	// enter the pool.
	noDetails *leaseDetails
}

func newPools() pools {
	return pools{wholeLeases: maxWholeLeases, noDetails: &leaseDetails{timedTerm: &window{}}}
}

// dropEvent returns an event to the pools. It ignores nil.
func (p *pools) dropEvent(k *keptEvent) {
	if k != nil {
		p.events.put(k.whole)
		k.whole = nil
		p.kept.put(k)
	}
}

// dropLatest returns the latest admissions of a window or term to the pools.
func (p *pools) dropLatest(w *window) {
	for _, l := range w.last {
		p.dropEvent(l.at)
	}
	clear(w.last)
	w.last = w.last[:0]
}

// dropEvents takes the events of a lease for reuse.
func (p *pools) dropEvents(d *leaseDetails) {
	p.dropEvent(d.granted)
	p.dropEvent(d.accepted)
	p.dropEvent(d.back)
	d.granted, d.accepted, d.back, d.born = nil, nil, nil, nil
}

// newTerm returns an open term for a timed lease of a window.
func (p *pools) newTerm(number int64) *window {
	w := p.terms.get()
	*w = window{number: number, last: w.last[:0]}
	return w
}
