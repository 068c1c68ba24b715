package audit

import "slices"

// The bounds of a pool. Each category has one pool for the records of operators, and one for those
// of applications. A record evicts only records of its own pool.
const (
	MaxRecords = 2000
	MaxBytes   = 1 << 20
	// maxBulkBytes replaces MaxBytes in the categories that have batches. It holds the plans of
	// 100,000 keys of 20 bytes.
	maxBulkBytes = 8 << 20
)

// evictionDivisor is the fraction of the candidates that one eviction removes. Selecting them reads
// the whole queue, which would be too slow for every record.
const evictionDivisor = 32

type poolSize struct{ records, bytes int }

// pools has the size of each pool.
type pools [numCategories]struct{ operators, applications poolSize }

// of returns the pool that a record belongs to.
func (p *pools) of(r *Record) *poolSize {
	if r.Actor.Application {
		return &p[r.Category].applications
	}
	return &p[r.Category].operators
}

// add counts a record if sign is 1, and uncounts it if sign is -1.
func (p *pools) add(r *Record, sign int) {
	p.of(r).records += sign
	p.of(r).bytes += sign * r.size()
}

// hasRoom reports whether the pool of r would be within its bounds after growing by extra.
func (l *Log) hasRoom(r *Record, extra poolSize) bool {
	maxBytes, size := MaxBytes, l.pools.of(r)
	if r.Category.hasBatches() && !l.Version9 {
		maxBytes = maxBulkBytes
	}
	return size.records+extra.records <= MaxRecords && size.bytes+extra.bytes <= maxBytes
}

// trim evicts records until the pool of a new record is within its bounds.
func (l *Log) trim(added *Record) {
	for !l.hasRoom(added, poolSize{}) {
		if l.Version9 {
			l.evictOldestV9(added.Category)
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(l.queues[added.Category]),
			func(r *Record) bool { return r.Actor.Application != added.Actor.Application })
		candidates = busiestSource(candidates)
		evicted := candidates[:max(1, len(candidates)/evictionDivisor)]
		l.remove(evicted...)
		for _, r := range evicted {
			if r.Category != CategoryDropped { // only an edited backup can fill that category
				l.countDropped(r, 1)
			}
		}
	}
}

// sourceAttributes tell the sources of records apart.
var sourceAttributes = [...]func(*Record) string{
	func(r *Record) string { return r.Actor.Client },
	func(r *Record) string { return r.Actor.Program },
	func(r *Record) string { return r.Actor.ForClient },
	func(r *Record) string { return r.Actor.Address + " " + r.Actor.ForAddress },
	func(r *Record) string { return r.Action },
	func(r *Record) string { return r.Budget },
}

// busiestSource narrows the records of a pool, in place, to those of a source that floods it. For
// each attribute in turn it keeps the most frequent value, if that has more than a quarter of the
// pool. Without that threshold, new records would evict each other while old ones stayed forever.
func busiestSource(records []*Record) []*Record {
	threshold := len(records) / 4
	for _, attribute := range sourceAttributes {
		counts, busiest := map[string]int{}, ""
		for _, r := range records {
			value := attribute(r)
			counts[value]++
			if counts[value] > counts[busiest] {
				busiest = value
			}
		}
		if counts[busiest] > threshold {
			records = slices.DeleteFunc(records, func(r *Record) bool { return attribute(r) != busiest })
		}
	}
	return records
}
