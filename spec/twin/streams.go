package twin

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// traceFile is a trace file and its header.
type traceFile struct {
	path   string
	header trace.Event
	// position is set for a node's file. date is the time at which the file begins, or 0: that of the
	// position (dates.go), or else of the header.
	position logPosition
	date     int64
}

// fileStream is the files that one process wrote, oldest first. A file that was not rotated is a
// stream by itself.
type fileStream []traceFile

func (s fileStream) paths() []string {
	paths := make([]string, len(s))
	for i := range s {
		paths[i] = s[i].path
	}
	return paths
}

func (s fileStream) isOfNode() bool { return s[0].header.Role == trace.RoleNode }

// since returns the stream from its last file that began by a time, and no later in the log than
// start.
func (s fileStream) since(wall int64, start logPosition) fileStream {
	for ; len(s) > 1 && s[1].date <= wall; s = s[1:] {
		if p := s[1].position; p.cluster == start.cluster && p.index > start.index {
			break
		}
	}
	return s
}

// openStream is the source of a stream. Its name and header are those of the first file, because
// the reader's own belong to the goroutine that reads ahead.
type openStream struct {
	*trace.Reader
	first traceFile
}

func (s openStream) Name() string        { return s.first.path }
func (s openStream) Header() trace.Event { return s.first.header }

// groupStreams reads the headers of files, and groups them. A node's stream is split where a file
// is missing, because the next one begins with a checkpoint.
func groupStreams(paths []string) ([]fileStream, error) {
	var streams []fileStream
	places := make(map[string]int)
	for _, path := range paths {
		header, err := trace.ReadHeader(path)
		if err != nil {
			return nil, err
		}
		i, known := places[header.Stream]
		if !known || header.Stream == "" {
			i, streams = len(streams), append(streams, nil)
			places[header.Stream] = i
		}
		streams[i] = append(streams[i], traceFile{path: path, header: header})
	}
	var split []fileStream
	for _, s := range streams {
		slices.SortStableFunc(s, func(a, b traceFile) int {
			return cmp.Compare(a.header.Segment, b.header.Segment)
		})
		begin := 0
		for i := 1; i <= len(s); i++ {
			if i == len(s) ||
				s[i].header.Role == trace.RoleNode && s[i].header.Segment > s[i-1].header.Segment+1 {
				split, begin = append(split, s[begin:i]), i
			}
		}
	}
	return split, nil
}

// maxSkew is how far the recorders' wall clocks may differ, in nanoseconds. A selected period is
// extended by it, so that it includes what another host has dated just outside.
const maxSkew = int64(time.Minute)

// selection is the files that a check reads.
type selection struct {
	streams []fileStream
	// index and wall are the log index at which the check begins, and a time that is no later. They
	// are 0 if it begins as early as the files allow.
	index uint64
	wall  int64
	// to is the end of the selected period, and end the time up to which the log is followed. They
	// are math.MaxInt64 if the period has no end.
	to, end int64
	// truncated says that the log goes on beyond what is checked.
	truncated bool
	dates     logDates
}

// wholeLog is a selection without bounds.
var wholeLog = selection{to: math.MaxInt64, end: math.MaxInt64}

// selectPeriod leaves out the files that the period from..to does not need. The nodes' files of
// the period must be of one cluster.
func selectPeriod(streams []fileStream, from, to time.Time) (selection, error) {
	dates, err := dateFiles(streams)
	if err != nil {
		return selection{}, err
	}
	first, since, err := chooseStart(streams, from)
	if err != nil {
		return selection{}, err
	}
	selected := wholeLog
	selected.index, selected.wall = first.position.index, since
	if !to.IsZero() {
		selected.to, selected.end = to.UnixNano(), to.Add(time.Duration(maxSkew)).UnixNano()
	}
	known := first
	for _, s := range streams {
		if !s.isOfNode() {
			if s = s.since(since-maxSkew, logPosition{}); !selected.isAfter(s[0].date) {
				selected.streams = append(selected.streams, s)
			}
			continue
		}
		s = s.since(first.date, first.position)
		for len(s) > 0 && s[len(s)-1].date > selected.end {
			s, selected.truncated = s[:len(s)-1], true
		}
		if len(s) == 0 {
			continue
		}
		switch f, cluster := s[0], s[0].position.cluster; {
		case cluster == "" || cluster == known.position.cluster:
		case f.date > selected.to:
			selected.truncated = true
			continue
		case known.position.cluster == "":
			known = f
		case f.date < first.date:
			continue // the cluster of the period has replaced that one
		default:
			return selection{}, fmt.Errorf("%s and %s are of different clusters, which began these "+
				"files at %s and %s: pass the files of one cluster's nodes, or select a period",
				known.path, f.path, formatWall(known.date), formatWall(f.date))
		}
		selected.streams = append(selected.streams, s)
	}
	selected.dates = dates[known.position.cluster]
	return selected, nil
}

// clampTime moves a time into the range of wall clock readings, unless it is the zero time.
func clampTime(t time.Time) time.Time {
	switch first, last := time.Unix(1, 0), time.Unix(0, math.MaxInt64-2*maxSkew); {
	case t.After(last):
		return last
	case !t.IsZero() && t.Before(first):
		return first
	}
	return t
}

// isBefore reports whether a client's wall clock reading surely precedes the checked log. A
// reading of 0 is unknown.
func (s *selection) isBefore(wall int64) bool {
	return wall != 0 && s.wall != 0 && wall < s.wall-maxSkew
}

// isAfter reports whether a client's wall clock reading surely follows the checked log.
func (s *selection) isAfter(wall int64) bool { return wall-maxSkew > s.end }

// chooseStart returns the file with the latest state by a time at which a check can begin, and a
// time that is no later than that state. Either is the zero value if no file tells it.
func chooseStart(streams []fileStream, by time.Time) (best traceFile, since int64, _ error) {
	candidates := slices.DeleteFunc(slices.Concat(streams...), func(f traceFile) bool {
		return by.IsZero() || !f.position.known || f.date == 0 || f.date > by.UnixNano()
	})
	slices.SortFunc(candidates, func(a, b traceFile) int { return cmp.Compare(b.date, a.date) })
	for _, f := range candidates {
		switch usable, err := canStartAt(&f); {
		case err != nil:
			return best, 0, err
		case !usable:
			continue
		case best.path != "" && f.position.cluster != best.position.cluster:
			return best, f.date + 1, nil
		case best.path == "" || f.position.index > best.position.index:
			best = f
		}
		if !f.position.restored { // a snapshot may be dated after an outage that followed it
			return best, f.date, nil
		}
	}
	return best, 0, nil
}

// explainDeleted adds advice to the error of a file that has vanished since it was listed.
func explainDeleted(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, errors.New("rotation deleted the file during the check: "+
			"check a copy of the directory, or a later period"))
	}
	return err
}
