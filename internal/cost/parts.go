package cost

// Parts is a copy of a cost, which a reservation keeps because the caller's map may change. Most
// costs have few names, so a slice is cheaper to build and to search than a map.
type Parts []Part

// Part is the amount of one name.
type Part struct {
	Name string
	N    int64
}

// Copy returns the parts of a cost, including those with unknown names. It uses buf, which must be
// empty, if that has the capacity.
func (l *Layout) Copy(buf Parts, cost map[string]int64) Parts {
	// Looking up the few valid names is faster than iterating over the map.
	parts := buf
	for i := range l.inputs {
		if n, ok := cost[l.inputs[i].name]; ok {
			parts = append(parts, Part{l.inputs[i].name, n})
		}
	}
	if len(parts) < len(cost) {
		parts = buf
		for name, n := range cost {
			parts = append(parts, Part{name, n})
		}
	}
	return parts
}

// Map returns the parts as a new map.
func (p Parts) Map() map[string]int64 {
	cost := make(map[string]int64, len(p))
	for _, part := range p {
		cost[part.Name] = part.N
	}
	return cost
}

func (p Parts) get(name string) (n int64, ok bool) {
	for i := range p {
		if p[i].Name == name {
			return p[i].N, true
		}
	}
	return 0, false
}
