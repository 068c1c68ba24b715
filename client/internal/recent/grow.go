package recent

import "time"

// A client may have thousands of tables, most of which see few keys. So a shard starts with one
// set, and doubles only when a new key would replace an entry that is still of use.

// Retaining lets new keys replace entries that are older than d, and that have no denial in force,
// before the table has reached its full size. It returns t, and must precede t's first use.
func (t *Table) Retaining(d time.Duration) *Table {
	t.retention = max(d, busyPeriod)
	return t
}

// first returns the index of the first entry of the key's set. The shard must have entries.
func (p place) first() int { return int(uint32(p.hash)>>1%uint32(len(p.tags)/ways)) * ways }

// claim returns the index of the key's entry. If there is none, it takes a free entry or another
// key's.
func (t *Table) claim(p place, now int64) int {
	if i := p.find(); i >= 0 {
		return i
	}
	if p.tags == nil {
		t.resize(p.shard, 1)
	}
	for {
		victim, expendable := t.victim(p, now)
		if sets := len(p.tags) / ways; !expendable && 2*sets <= t.shardSets {
			t.resize(p.shard, 2*sets)
			continue
		}
		p.tags[victim], p.entries[victim] = tag{hash: p.hash}, entry{}
		return victim
	}
}

// victim returns an expendable entry of the key's set, or else the one with the lowest rank.
func (t *Table) victim(p place, now int64) (index int, expendable bool) {
	first := p.first()
	index = first
	for i := first; i < first+ways; i++ {
		if p.tags[i].hash == 0 {
			return i, true
		}
		if p.tags[i].rank < p.tags[index].rank {
			index = i
		}
	}
	for i := first; i < first+ways; i++ {
		if time.Duration(now-p.tags[i].rank) > t.retention && !t.isDenied(p, i, now) {
			return i, true
		}
	}
	return index, false
}

// isDenied reports whether entry i has a denial that is not over.
func (t *Table) isDenied(p place, i int, now int64) bool {
	d := &p.entries[i].denial
	return d.set && (now < d.until || d.guess && t.accountsOf(p, i)[d.limit].Blocked)
}

// resize gives a shard its first set, or twice its sets. Each set splits into two, so every entry
// finds a place.
func (t *Table) resize(s *shard, sets int) {
	n := sets * ways
	old := place{shard: &shard{tags: s.tags, entries: s.entries, accounts: s.accounts}}
	s.tags, s.entries = make([]tag, n), make([]entry, n)
	s.accounts = make([]account, n*len(t.limits))
	for i, tag := range old.tags {
		if tag.hash == 0 {
			continue
		}
		p := place{shard: s, hash: tag.hash}
		to := p.first()
		for s.tags[to].hash != 0 {
			to++
		}
		s.tags[to], s.entries[to] = tag, old.entries[i]
		copy(t.accountsOf(p, to), t.accountsOf(old, i))
	}
}
