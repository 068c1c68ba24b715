package trafficlog

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

const (
	// batchRecords is how many records are read from a file before the next file is chosen.
	batchRecords = 32
	// maxLateShare: the reading ends when more than one record in so many is too late to be sorted.
	maxLateShare = 10

	sortHint = "sort the log by time, list concatenated logs as separate files, or set " +
		"--sort-buffer to the number of lines"
)

var (
	errLate        = &lineError{cause: "out of order by more than the sort buffer", hint: sortHint}
	errUnsorted    = &lineError{cause: "the log is not in time order", hint: sortHint, fatal: true}
	errNewestFirst = &lineError{cause: "the log lists the newest request first", hint: sortHint,
		fatal: true}
	errOutlier = &lineError{cause: "time is more than 400 days from the rest of the log"}
	errDamaged = &lineError{cause: "compressed file is truncated or damaged from this line on"}
)

// fill reads until the sorter is full or all files have ended, and makes records ready.
func (r *Reader) fill() error {
	r.sorter.compact()
	next := r.oldestSource()
	for ; next >= 0 && !r.sorter.full(); next = r.oldestSource() {
		if err := r.readBatch(next); err != nil {
			return err
		}
	}
	if len(r.sorter.entries) == 0 {
		return io.EOF
	}
	for i, f := range r.fields {
		seen := slices.ContainsFunc(r.sources, func(s *source) bool { return s.columns[i].seen })
		if !seen && !f.Optional {
			return r.sources[0].unknownField(f.Name)
		}
	}
	for _, e := range r.sorter.release(next < 0) {
		text := time.Unix(0, e.time).UTC().AppendFormat(nil, time.RFC3339)
		if err := r.report(errOutlier, r.sources[e.source].Name, e.line, text); err != nil {
			return err
		}
	}
	return nil
}

// oldestSource returns the index of the file that is furthest behind, or -1 if all have ended.
func (r *Reader) oldestSource() int {
	oldest := -1
	for i, s := range r.sources {
		if !s.ended && (oldest < 0 || s.position < r.sources[oldest].position) {
			oldest = i
		}
	}
	return oldest
}

// readBatch moves records from a file to the sorter. The file's position becomes the earliest time
// of the batch, so that a wrong time in the future does not hold back the rest of the file.
func (r *Reader) readBatch(index int) error {
	s := r.sources[index]
	s.position = math.MaxInt64
	for n := 0; n < batchRecords; {
		if !s.lines.Scan() {
			return r.endSource(s)
		}
		e, problem := s.read(s.lines)
		if problem == nil {
			n++
			s.records++
			e.source, s.position = uint16(index), min(s.position, e.time) //nolint:gosec // maxFiles
			if !r.sorter.add(e, s.values) {
				problem = r.lateRecord(s)
			}
		}
		if problem == nil || problem == errSkip {
			continue
		}
		if s.firstProblem == nil {
			s.firstProblem = problem.at(s.Name, s.lines.line, s.fault)
		}
		if err := r.report(problem, s.Name, s.lines.line, s.fault); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) lateRecord(s *source) *lineError {
	switch r.late++; {
	case s.newestFirst:
		return errNewestFirst
	case r.late*maxLateShare > r.sorter.added:
		return errUnsorted
	}
	return errLate
}

func (r *Reader) endSource(s *source) error {
	line, err := s.lines.consumed+1, s.lines.Err()
	s.ended, s.lines = true, nil
	switch {
	case err != nil && !s.in.compressed:
		return fmt.Errorf("%s:%d: %w", s.Name, line, err)
	case s.records == 0 && s.firstProblem != nil:
		return fmt.Errorf("no readable line: %w", s.firstProblem)
	case err != nil:
		return r.report(errDamaged, s.Name, line, []byte(err.Error()))
	}
	return s.in.close()
}
