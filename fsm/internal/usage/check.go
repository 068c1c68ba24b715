package usage

import (
	"cmp"
	"fmt"
)

// Check returns an error if an invariant of the store is broken. It reads every recorded value.
func (s *Store) Check() error {
	total := 0
	for name, h := range s.histories {
		bytes := 0
		for i, d := range h.days {
			if err := d.check(); err != nil {
				return fmt.Errorf("budget %.40q day %d: %w", name, d.date, err)
			}
			if bytes += d.bytes; i > 0 && h.days[i-1].date >= d.date {
				return fmt.Errorf("budget %.40q: day %d is out of order", name, d.date)
			}
		}
		if total += bytes; bytes != h.bytes || bytes == 0 {
			return fmt.Errorf("budget %.40q: %d bytes, and %d are counted", name, bytes, h.bytes)
		}
	}
	if total != s.bytes || total > MaxBytes || len(s.histories) > s.maxHistories || s.hour < 0 {
		return fmt.Errorf("%d histories of %d bytes, %d counted, in hour %d",
			len(s.histories), total, s.bytes, s.hour)
	}
	return nil
}

func (d *day) check() error {
	if d.size() != d.bytes || len(d.series) == 0 {
		return fmt.Errorf("%d series of %d bytes, and %d are counted", len(d.series), d.size(), d.bytes)
	}
	for i := range d.keys.Len() {
		if key := d.keys.Get(i); d.row(key) != int32(i) {
			return fmt.Errorf("key %.40q has two rows", key)
		}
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
	for row := range int32(min(d.keys.Len(), len(r.pages)*pageLen)) {
		sum, least = sum+r.at(row), min(least, r.at(row))
	}
	if sum != r.total || least < 0 || r.other > 0 && !d.full {
		return fmt.Errorf("total %d, other %d, sum %d, minimum %d", r.total, r.other, sum, least)
	}
	return nil
}
