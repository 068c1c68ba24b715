package cow

import "slices"

// Prefetcher loads what the lookups of many keys will read into the CPU's cache. Its loads do not
// depend on each other, so they wait for memory together. The zero value has no keys.
type Prefetcher struct {
	probes, likely []Probe
	rows           []int32
}

// minPrefetchKeys is the size below which a list is likely to be in the cache already.
const minPrefetchKeys = 4096

// Reset removes all keys.
func (p *Prefetcher) Reset() { p.probes = p.probes[:0] }

// Add adds a key.
func (p *Prefetcher) Add(key string) { p.probes = append(p.probes, HashOf(key).Probe()) }

// Load prefetches for Keys.Find, and if adding is set, also for Keys.Add. It returns the likely
// rows of most keys that the list has, which are valid until the next call.
func (p *Prefetcher) Load(k *Keys, adding bool) (rows []int32) {
	if k.Len() < minPrefetchKeys {
		return nil
	}
	var sum int32
	p.likely, p.rows = k.filter.selectLikely(p.likely, p.probes), p.rows[:0]
	probed := p.likely
	if adding {
		probed = p.probes
	}
	for _, probe := range probed {
		slots := k.shardOf(probe.hash).slots
		sum += slots[int(probe.hash)&(len(slots)-1)].row
	}
	for _, probe := range p.likely {
		h := probe.hash
		slots := k.shardOf(h).slots
		for i := range 3 {
			if s := slots[(int(h)+i)&(len(slots)-1)]; s.hash == h && s.row != 0 {
				p.rows = append(p.rows, s.row-1)
				break
			}
		}
	}
	KeepLoads(sum)
	k.Prefetch(p.rows)
	return p.rows
}

// Prefetch loads the keys of some rows into the CPU's cache.
func (k *Keys) Prefetch(rows []int32) {
	var sum int32
	for _, row := range rows {
		sum += int32(k.list.spans.Get(int(row)).length)
	}
	for _, row := range rows {
		if key := k.Get(int(row)); key != "" {
			sum += int32(key[0])
		}
	}
	KeepLoads(sum)
}

// selectLikely returns the probes that pass the filter, in the array of buf if that is large
// enough. No branch depends on a loaded word, because a misprediction would cancel the later loads.
func (f filter) selectLikely(buf, probes []Probe) []Probe {
	buf = slices.Grow(buf[:0], len(probes))[:len(probes)]
	n := 0
	for _, p := range probes {
		if buf[n] = p; f.mayHave(p) {
			n++
		}
	}
	return buf[:n]
}

// KeepLoads keeps the compiler from removing the loads that a sum was computed from.
//
//go:noinline
func KeepLoads(int32) {}
