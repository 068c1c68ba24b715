package usage

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

// Local midnight divides a UTC day in two. For a budget with a time zone, each daily series has a
// split series: its usage before local midnight. Both are created together, so a split series is
// always complete.
//
// A split series is a daily series of the metric splitPrefix + "QQ:" + metric, where QQ is the
// quarter hour of the UTC day that begins at local midnight. Snapshots and backups therefore need
// no field for it, and an older release that restores it takes it for unknown shadow data.

const (
	splitPrefix    = shadow.SplitPrefix
	splitPrefixLen = len(splitPrefix) + len("QQ:")
	quartersPerDay = hoursPerDay * quartersPerHour
)

func (r *series) isSplit() bool {
	return len(r.metric) > splitPrefixLen && strings.HasPrefix(r.metric, splitPrefix)
}

// findSplit returns the index and the quarter hour of a metric's split series. The index is -1 if
// there is none.
func (s *Store) findSplit(d *day, metric string) (index, quarter int) {
	for i := 0; s.rules.SplitDays && i < len(d.series); i++ {
		if r := &d.series[i]; r.isSplit() && r.metric[splitPrefixLen:] == metric {
			if quarter, err := strconv.Atoi(r.metric[len(splitPrefix) : splitPrefixLen-1]); err == nil {
				return i, quarter
			}
		}
	}
	return -1, 0
}

// openDaily is openSeries for a daily series and its split series.
func (s *Store) openDaily(h *history, d *day, r series, zone *budget.Zone, create bool) {
	isNew := d.findSeries(r.metric, wholeDay) < 0
	if s.openSeries(h, d, r, create) < 0 || !s.rules.SplitDays {
		return
	}
	if i, _ := s.findSplit(d, r.metric); i >= 0 {
		r.metric = d.series[i].metric
		s.openSeries(h, d, r, false)
		return
	}
	if !isNew || zone == nil ||
		shadow.IsSeries(r.metric) && !strings.HasPrefix(r.metric, uncertainPrefix) {
		return
	}
	quarter := zone.End(budget.AlignDay, d.start()).Sub(d.start()) / quarterHour
	r.metric = fmt.Sprintf("%s%02d:%s", splitPrefix, int(quarter), r.metric)
	if quarter < quartersPerDay && len(r.metric) <= budget.MaxNameLen { // the bound of a backup
		s.openSeries(h, d, r, true)
	}
}

// cellSeries holds the indexes in day.series of the series that a cell is part of, or -1.
type cellSeries struct {
	daily, hourly, split int
	// afterSplit is set if the cell is after local midnight, and so not part of the split series.
	afterSplit bool
}

func (s *Store) findCell(d *day, metric string, hour Hour) cellSeries {
	split, quarter := s.findSplit(d, metric)
	return cellSeries{d.findSeries(metric, wholeDay), d.findSeries(metric, hour.ofDay()), split,
		hour.quarterOfDay() >= quarter}
}

// indexes returns the series to which the cell's usage is added.
func (c cellSeries) indexes() [3]int {
	if c.afterSplit {
		return [3]int{c.daily, c.hourly, -1}
	}
	return [3]int{c.daily, c.hourly, c.split}
}

// capSplit lowers a row of a split series to that of its daily series. A subtraction after local
// midnight may exceed the usage since then, if its exact time is not known.
func (s *Store) capSplit(h *history, d *day, c cellSeries, row int32) {
	if c.split >= 0 && c.daily >= 0 {
		split := &d.series[c.split].column
		s.addToColumn(h, d, split, row, min(0, d.series[c.daily].at(row)-split.at(row)))
	}
}

// start returns when the day begins.
func (d *day) start() budget.Calendar {
	return budget.Calendar(time.Duration(d.date) * hoursPerDay * time.Hour)
}
