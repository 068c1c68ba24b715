package usage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Check returns an error if an invariant of the store is broken. It reads every recorded value.
func (s *Store) Check() error {
	total, queued := 0, 0
	for name, h := range s.histories {
		if err := h.check(); err != nil {
			return fmt.Errorf("budget %.40q: %w", name, err)
		}
		if _, found := slices.BinarySearch(s.queue, name); found != h.queued {
			return fmt.Errorf("budget %.40q: the compaction queue is inconsistent", name)
		} else if found {
			queued++
		}
		total += h.bytes
	}
	if queued != len(s.queue) {
		return fmt.Errorf("%d histories wait for compaction, and %d are queued", queued, len(s.queue))
	}
	if total != s.bytes || total > MaxBytes || len(s.histories) > s.maxHistories || s.hour < 0 {
		return fmt.Errorf("%d histories of %d bytes, %d counted, in hour %d",
			len(s.histories), total, s.bytes, s.hour)
	}
	return nil
}

func (h *history) check() error {
	bytes := h.sharedSize()
	for i, d := range h.days {
		if err := d.check(); err != nil {
			return fmt.Errorf("day %d: %w", d.date, err)
		}
		if bytes += d.bytes; i > 0 && h.days[i-1].date >= d.date {
			return fmt.Errorf("day %d is out of order", d.date)
		}
	}
	if bytes != h.bytes || len(h.days) == 0 {
		return fmt.Errorf("%d days of %d bytes, and %d are counted", len(h.days), bytes, h.bytes)
	}
	if len(h.dropped) > 0 && !h.queued {
		return errors.New("the keys of a dropped day do not wait for compaction")
	}
	if h.dict == nil {
		return nil
	}
	return h.dict.check(h.references())
}

// check verifies that the dictionary has exactly the keys that some lists refer to.
func (k *dictionary) check(lists []*idList) error {
	refs, keys, textBytes := make([]uint32, len(k.texts)*groupLen), 0, 0
	for _, l := range lists {
		for i := range int32(l.n) {
			refs[l.id(i)]++
		}
	}
	for i, want := range refs {
		id, got := int32(i), uint32(0)
		if k.texts[id/groupLen] != nil {
			got = *k.refs(id)
		}
		if got != want {
			return fmt.Errorf("key %d has %d references, and %d are counted", id, want, got)
		} else if got > 0 {
			keys, textBytes = keys+1, textBytes+len(k.texts.get(id))
		}
	}
	if keys != k.keys || keys != len(k.byHash)+len(k.overflow) || textBytes != k.textBytes {
		return fmt.Errorf("%d keys of %d bytes are in use, and the dictionary counts %d of %d",
			keys, textBytes, k.keys, k.textBytes)
	}
	return nil
}

// check verifies that no key has two rows.
func (k *rowKeys) check() error {
	for i, previous := int32(0), int32(-1); i < k.base; i++ {
		id := k.interned.id(int32(k.interned.byID.at(i)))
		if id <= previous {
			return fmt.Errorf("key %.40q has two rows", k.interned.dict.texts.get(id))
		}
		previous = id
	}
	for row := int(k.base); row < k.len(); row++ {
		key := k.get(row)
		if k.find(key) != int32(row) || k.base > 0 && k.findInterned(key) != noRow {
			return fmt.Errorf("key %.40q has two rows", key)
		}
	}
	return nil
}

func (d *day) check() error {
	if d.size() != d.bytes || len(d.series) == 0 {
		return fmt.Errorf("%d series of %d bytes, and %d are counted", len(d.series), d.size(), d.bytes)
	}
	if err := d.keys.check(); err != nil {
		return err
	}
	for i := range d.series {
		r := &d.series[i]
		if r.hour < wholeDay || r.hour >= hoursPerDay || d.findSeries(r.metric, r.hour) != i {
			return fmt.Errorf("%.40s: hour %d is out of range or has two series", r.metric, r.hour)
		}
		if err := cmp.Or(d.checkColumn(&r.column), d.checkColumn(&r.estimated)); err != nil {
			return fmt.Errorf("%.40s in hour %d: %w", r.metric, r.hour, err)
		}
	}
	return nil
}

func (d *day) checkColumn(r *column) error {
	sum, least := r.other, r.other
	for i := range min(blocksFor(d.keys.len()), r.blocks()) {
		values := r.block(i)
		for _, n := range values[:min(pageLen, d.keys.len()-i*pageLen)] {
			sum, least = sum+budget.Credits(n), min(least, budget.Credits(n))
		}
	}
	if sum != r.total || least < 0 || r.other > 0 && !d.full {
		return fmt.Errorf("total %d, other %d, sum %d, minimum %d", r.total, r.other, sum, least)
	}
	return nil
}
