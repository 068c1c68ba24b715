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

// since returns the stream from its last file that began by a wall clock reading.
func (s fileStream) since(wall int64) fileStream {
	for len(s) > 1 && s[1].header.Wall <= wall {
		s = s[1:]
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
		streams[i] = append(streams[i], traceFile{path, header})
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
}

// selectPeriod leaves out the files that the period from..to does not need. The nodes' files of
// the period must be of one cluster.
func selectPeriod(streams []fileStream, from, to time.Time) (selection, error) {
	first, since, err := chooseStart(streams, from)
	if err != nil {
		return selection{}, err
	}
	selected := selection{index: first.index, wall: since, to: math.MaxInt64, end: math.MaxInt64}
	if !to.IsZero() {
		selected.to, selected.end = to.UnixNano(), to.Add(time.Duration(maxSkew)).UnixNano()
	}
	known := first
	for _, s := range streams {
		if s = s.since(since); !s.isOfNode() {
			if !selected.isAfter(s[0].header.Wall) {
				selected.streams = append(selected.streams, s)
			}
			continue
		}
		for len(s) > 0 && s[len(s)-1].header.Wall > selected.end {
			s, selected.truncated = s[:len(s)-1], true
		}
		if len(s) == 0 {
			continue
		}
		switch start, err := readStart(s[0]); {
		case err != nil:
			return selection{}, err
		case start.header.Wall > selected.to && start.cluster != known.cluster:
			selected.truncated = true
			continue
		case known.cluster == "":
			known = start
		case start.cluster == "" || start.cluster == known.cluster:
		case start.header.Wall < first.header.Wall:
			continue // the cluster of the period has replaced that one
		default:
			return selection{}, fmt.Errorf("%s and %s are of different clusters, which began these "+
				"files at %s and %s: pass the files of one cluster's nodes, or select a period",
				known.path, start.path, formatWall(known.header.Wall), formatWall(start.header.Wall))
		}
		selected.streams = append(selected.streams, s)
	}
	return selected, nil
}

// isBefore reports whether a client's wall clock reading surely precedes the checked log. A
// reading of 0 is unknown.
func (s *selection) isBefore(wall int64) bool {
	return wall != 0 && s.wall != 0 && wall < s.wall-maxSkew
}

// isAfter reports whether a client's wall clock reading surely follows the checked log.
func (s *selection) isAfter(wall int64) bool { return wall-maxSkew > s.end }

// fileStart is how a node's file begins.
type fileStart struct {
	traceFile
	// usable says that a check can begin with the file: at the checkpoint of entry index, or at the
	// cluster's first entry if that is 0.
	usable  bool
	index   uint64
	cluster string // empty if the file does not say
	// restored says that the checkpoint is of a snapshot, which may be much older than the file.
	restored bool
}

// chooseStart returns the usable file with the latest state that a node began by a time, and a time
// that is no later than that state. Either is the zero value if no file tells it.
func chooseStart(streams []fileStream, by time.Time) (best fileStart, since int64, _ error) {
	candidates := slices.DeleteFunc(slices.Concat(streams...), func(f traceFile) bool {
		h := &f.header
		return by.IsZero() || h.Role != trace.RoleNode || h.Wall == 0 || h.Wall > by.UnixNano()
	})
	slices.SortFunc(candidates, func(a, b traceFile) int {
		return cmp.Compare(b.header.Wall, a.header.Wall)
	})
	for _, f := range candidates {
		start, err := readStart(f)
		switch {
		case err != nil:
			return best, 0, err
		case !start.usable:
			continue
		case best.usable && start.cluster != best.cluster:
			return best, f.header.Wall + 1, nil
		case !best.usable || start.index > best.index:
			best = start
		}
		if !start.restored {
			return best, f.header.Wall, nil
		}
	}
	return best, 0, nil
}

// maxStartEntries is how many entries of a new cluster are searched for its id.
const maxStartEntries = 256

// readStart reads a node's file up to the end of its checkpoint, or else to the cluster's id. A
// file that cannot be parsed is left to the check, which may find a violation first.
func readStart(f traceFile) (start fileStart, err error) {
	r, err := trace.Open(f.path)
	if err != nil {
		return start, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	start.traceFile = f
	fromFirstEntry, entries := f.header.Segment <= 1, 0
	for e := new(trace.Event); entries < maxStartEntries && r.Read(e) == nil; {
		switch e.Kind {
		case trace.KindRestore, trace.KindGap:
			fromFirstEntry = false
			start.restored = start.restored || e.Kind == trace.KindRestore && entries == 0
		case trace.KindCluster:
			start.cluster = e.Hash
		case trace.KindEntry:
			start.usable = start.usable || fromFirstEntry
			if start.cluster != "" {
				return start, nil
			}
			entries++
		case trace.KindCheckpoint:
			if entries > 0 {
				return start, nil
			}
			start.index = e.Index
		case trace.KindCheckpointEnd:
			start.usable = true
			return start, nil
		}
	}
	return start, nil
}

// explainDeleted adds advice to the error of a file that has vanished since it was listed.
func explainDeleted(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, errors.New("rotation deleted the file during the check: "+
			"check a copy of the directory, or a later period"))
	}
	return err
}
