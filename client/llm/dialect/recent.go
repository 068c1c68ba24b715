package dialect

import "slices"

// recent maps names to what was put last, and forgets the names that came first.
type recent[K comparable, V any] struct {
	values map[K]V
	order  []K // in a circle, once it is full
	next   int
}

func (r *recent[K, V]) get(name K) V { return r.values[name] }

// put remembers a value. At most so many are kept.
func (r *recent[K, V]) put(name K, v V, most int) {
	if r.values == nil {
		r.values = make(map[K]V)
	}
	if _, there := r.values[name]; !there {
		if len(r.order) < most {
			r.order = append(r.order, name)
		} else {
			delete(r.values, r.order[r.next])
			r.order[r.next] = name
			r.next = (r.next + 1) % most
		}
	}
	r.values[name] = v
}

// samples holds the latest values of a series.
type samples struct {
	values []int64 // a ring buffer
	sorted []int64
	next   int
}

// add adds a value, and keeps at most so many.
func (s *samples) add(v int64, kept int) {
	if len(s.values) < kept {
		s.values = append(s.values, v)
	} else {
		i, _ := slices.BinarySearch(s.sorted, s.values[s.next])
		s.sorted = slices.Delete(s.sorted, i, i+1)
		s.values[s.next], s.next = v, (s.next+1)%kept
	}
	i, _ := slices.BinarySearch(s.sorted, v)
	s.sorted = slices.Insert(s.sorted, i, v)
}

// percentile requires a value, and a rank below 100.
func (s *samples) percentile(rank int) int64 { return s.sorted[len(s.sorted)*rank/100] }
