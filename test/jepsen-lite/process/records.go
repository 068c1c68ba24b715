//go:build linux

package process

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// records are the grants and admissions in one cluster's trace.
type records struct {
	grants []grant          // in log order
	opened map[uint64]int64 // when each epoch was opened, on the nodes' clock
	admits []admission
	clock  string // the name of the clock that the nodes share
}

// grant is a log entry that granted a lease or a direct decision.
type grant struct {
	epoch uint64
	at    int64 // when the first replica applied it
}

// admission is one admit event. first and last are readings of its recorder's clock.
type admission struct {
	recorder             string
	first, last, credits int64
	ownClock             bool // that clock is not the nodes'
}

// readRecords reads the trace files in dir.
func readRecords(dir string) (*records, error) {
	files, err := trace.Files(dir)
	if err != nil {
		return nil, err
	}
	r := &records{opened: map[uint64]int64{}}
	if err := r.readNodes(files); err != nil {
		return nil, err
	}
	return r, r.readClients(files)
}

// readNodes keeps the earliest of the replicas' copies of each event.
func (r *records) readNodes(files []string) error {
	byIndex := map[uint64]grant{}
	var index uint64
	var entry grant
	err := tracefile.Walk(files, trace.RoleNode, func(header, e *trace.Event) {
		r.clock = header.Clock
		switch e.Kind {
		case trace.KindEntry:
			index, entry = e.Index, grant{e.Epoch, e.At}
		case trace.KindEpoch:
			if at, known := r.opened[e.Epoch]; !known || e.At < at {
				r.opened[e.Epoch] = e.At
			}
		case trace.KindGrant, trace.KindCharge:
			if g, known := byIndex[index]; e.Amount > 0 && (!known || entry.at < g.at) {
				byIndex[index] = entry
			}
		}
	})
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		r.grants = append(r.grants, byIndex[index])
	}
	return err
}

func (r *records) readClients(files []string) error {
	var errs []error
	err := tracefile.Walk(files, trace.RoleFleet, func(header, e *trace.Event) {
		ownClock := header.Clock != r.clock
		switch e.Kind {
		case trace.KindAdmit:
			r.admits = append(r.admits, admission{header.Recorder, e.First, e.Last, e.N, ownClock})
		case trace.KindBatchAdmit:
			credits, err := sumCosts(e.Costs)
			if err != nil {
				errs = append(errs, fmt.Errorf("process: costs of %s: %w", header.Recorder, err))
			}
			r.admits = append(r.admits, admission{header.Recorder, e.At, e.At, credits, ownClock})
		}
	})
	return errors.Join(append(errs, err)...)
}

// sumCosts adds up a list such as "requests=1,tokens=20".
func sumCosts(costs string) (sum int64, err error) {
	for pair := range strings.SplitSeq(costs, ",") {
		_, cost, _ := strings.Cut(pair, "=")
		n, err := strconv.ParseInt(cost, 10, 64)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// gap is the time around a change of leader in which nothing was granted.
type gap struct {
	from     time.Duration // the last grant before it
	open     time.Duration // the opening of the epoch that granted next
	to       time.Duration // the first grant after it
	admitted int64         // credits that clients certainly admitted in it, from their leases
}

// gaps returns the gaps between grants of different epochs, relative to the reading start.
func (r *records) gaps(start int64) (gaps []gap) {
	var last grant
	for i, g := range r.grants {
		if i > 0 && g.epoch != last.epoch {
			open := min(max(last.at, r.opened[g.epoch]), g.at)
			gaps = append(gaps, gap{
				from: time.Duration(last.at - start), open: time.Duration(open - start),
				to: time.Duration(g.at - start), admitted: r.admittedBetween(last.at, g.at),
			})
		}
		last = grant{g.epoch, max(last.at, g.at)}
	}
	return gaps
}

func (r *records) admittedBetween(from, to int64) (credits int64) {
	for _, a := range r.admits {
		if !a.ownClock && from < a.first && a.last < to {
			credits += a.credits
		}
	}
	return credits
}
