package replay

import (
	"reflect"
	"slices"
)

// pipeline spreads, sorts and decides requests for the targets that need the same spreadConfig. It
// has its own engine and clock, so that one budget cannot move the requests of an independent one.
type pipeline struct {
	config   spreadConfig
	engine   *engine
	spreader *spreader
	sorter   startSorter
}

// newPipelines moves the targets of e to the engines of pipelines. If requests name their budget,
// the targets may share parents, so they have one pipeline.
func newPipelines(e *engine) (pipelines []*pipeline) {
	var shared spreadConfig
	if e.byName != nil {
		shared = newSpreadConfig(e.targets...)
	}
	for _, t := range e.targets {
		config := shared
		if e.byName == nil {
			config = newSpreadConfig(t)
		}
		i := slices.IndexFunc(pipelines,
			func(p *pipeline) bool { return reflect.DeepEqual(p.config, config) })
		if i < 0 {
			own := *e
			own.targets = nil
			i, pipelines = len(pipelines), append(pipelines, &pipeline{config: config, engine: &own})
		}
		t.engine = pipelines[i].engine
		t.engine.targets = append(t.engine.targets, t)
	}
	return pipelines
}

// decide replays the requests of q in the order in which they started.
func decide(q *queue, pipelines []*pipeline, guard *memoryGuard, loggedAtEnd bool) {
	for _, p := range pipelines {
		add := func(r *request) { guard.add(p.engine, r) }
		if p.sorter.emit = add; loggedAtEnd {
			add = p.sorter.add
		}
		p.spreader = newSpreader(p.config, add)
	}
	q.receive(func(r *request) {
		tick := r.tick
		for _, p := range pipelines {
			r.tick = tick
			p.spreader.add(r)
		}
	})
	for _, p := range pipelines {
		p.spreader.flush()
		p.sorter.flush()
	}
	guard.countKeys()
}

// merge copies the period and the totals of finished pipelines to e. Each has had every request.
func (e *engine) merge(pipelines []*pipeline) (s spreadSummary) {
	for i, p := range pipelines {
		if i == 0 {
			e.clock, e.requests, e.unrouted = p.engine.clock, p.engine.requests, p.engine.unrouted
		}
		e.first, e.now = min(e.first, p.engine.first), max(e.now, p.engine.now)
		e.late = max(e.late, p.engine.late)
		s.tick, s.unspread = max(s.tick, p.spreader.tick), max(s.unspread, p.spreader.unspread)
	}
	return s
}
