package linear

import (
	"context"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
)

// modelFrom is the specification as porcupine takes it, for operations that begin when the
// coordinator is in one of the states of begin. Its state is the set of all states that the
// coordinator may be in: porcupine's own construction of such sets compares each with each, which
// takes most of the time where calls were not answered.
func modelFrom(begin *states) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return begin },
		StepContext: func(ctx context.Context, s, in, out any) (bool, any) {
			next := s.(*states).step(ctx, in.(*command), out.(*Output))
			return len(next.all) > 0, next
		},
		Equal:             func(a, b any) bool { return a.(*states).equal(b.(*states)) },
		Hash:              func(s any) uint64 { return s.(*states).hash },
		DescribeOperation: func(in, out any) string { return tell(in.(*command), out.(*Output)) },
		DescribeState:     func(s any) string { return s.(*states).String() },
	}
}

// withMemoryLimit makes a model reject every step once the live heap of the process is larger than
// limit bytes, and then sets exceeded.
func withMemoryLimit(m porcupine.Model, limit uint64, exceeded *bool) porcupine.Model {
	const stepsPerSample = 1024
	step, steps := m.StepContext, 0
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	m.StepContext = func(ctx context.Context, s, in, out any) (bool, any) {
		if steps++; steps%stepsPerSample == 0 && !*exceeded {
			if metrics.Read(heap); heap[0].Value.Uint64() > limit {
				runtime.GC() // the figure may be that of an earlier search
				metrics.Read(heap)
				*exceeded = heap[0].Value.Uint64() > limit
			}
		}
		if *exceeded {
			return false, s
		}
		return step(ctx, s, in, out)
	}
	return m
}

// states is a set of states, in the order of their hashes.
type states struct {
	all  []*state
	hash uint64
}

func newStates(all []*state) *states {
	slices.SortFunc(all, (*state).compare)
	s := &states{}
	for _, one := range all {
		if !s.covers(one) {
			s.all = append(s.all, one)
			s.hash = s.hash*31 + one.hash + uint64(len(one.changes))
		}
	}
	return s
}

// covers reports whether one of the last states, which differ by their changes alone, covers one.
func (s *states) covers(one *state) bool {
	for _, other := range slices.Backward(s.all) {
		if other.hash != one.hash {
			return false
		}
		if other.covers(one) {
			return true
		}
	}
	return false
}

func same(a, b *state) bool { return a.compare(b) == 0 }

func (s *states) equal(o *states) bool {
	return s.hash == o.hash && slices.EqualFunc(s.all, o.all, same)
}

// step returns every state that one of the set can have become; none if time is up.
func (s *states) step(ctx context.Context, c *command, out *Output) *states {
	if c.end != nil {
		if *c.end = append(*c.end, s.all...); c.more {
			return &states{}
		}
		return s
	}
	var all []*state
	for _, one := range s.all {
		if ctx.Err() != nil {
			return &states{}
		}
		all = append(all, step(ctx, one, c, out)...)
	}
	return newStates(all)
}

// shown bounds the states of a set that a picture shows.
const shown = 3

func (s *states) String() string {
	var lines []string
	for _, one := range s.all[:min(shown, len(s.all))] {
		lines = append(lines, one.String())
	}
	if len(s.all) > shown {
		lines = append(lines, "...")
	}
	return strings.Join(lines, " | ")
}
