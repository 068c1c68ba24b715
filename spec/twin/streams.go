package twin

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// traceFile is a trace file and its header.
type traceFile struct {
	path   string
	header trace.Event
}

// fileStream is the files that one process wrote, oldest first. A file that was not rotated is a stream
// by itself.
type fileStream []traceFile

func (s fileStream) paths() []string {
	paths := make([]string, len(s))
	for i := range s {
		paths[i] = s[i].path
	}
	return paths
}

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
		slices.SortStableFunc(s, func(a, b traceFile) int { return cmp.Compare(a.header.Segment, b.header.Segment) })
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

// selection is the files that a check reads.
type selection struct {
	streams []fileStream
	// index and wall are the log index and the time of the checkpoint at which the check begins. They
	// are 0 if it begins as early as the files allow.
	index uint64
	wall  int64
}

// selectPeriod leaves out the files that the period from..to does not need. The check begins with
// the latest file that any node began by from, and stops reading a client where the log ends.
func selectPeriod(streams []fileStream, from, to time.Time) (selection, error) {
	var selected selection
	if !from.IsZero() {
		var err error
		if selected.index, selected.wall, err = latestCheckpoint(streams, from.UnixNano()); err != nil {
			return selection{}, err
		}
	}
	for _, s := range streams {
		s = s.since(selected.wall)
		for !to.IsZero() && len(s) > 0 && s[0].header.Role == trace.RoleNode &&
			s[len(s)-1].header.Wall > to.UnixNano() {
			s = s[:len(s)-1]
		}
		if len(s) > 0 {
			selected.streams = append(selected.streams, s)
		}
	}
	return selected, nil
}

// latestCheckpoint returns the index and the time of the latest checkpoint that begins a file by a
// wall clock reading, or zeros.
func latestCheckpoint(streams []fileStream, by int64) (index uint64, wall int64, err error) {
	candidates := slices.DeleteFunc(slices.Concat(streams...), func(f traceFile) bool {
		return f.header.Role != trace.RoleNode || f.header.Wall == 0 || f.header.Wall > by
	})
	slices.SortFunc(candidates, func(a, b traceFile) int { return cmp.Compare(b.header.Wall, a.header.Wall) })
	for _, f := range candidates {
		if index, err := checkpointIndex(f.path); err != nil || index > 0 {
			return index, f.header.Wall, err
		}
	}
	return 0, 0, nil
}

// checkpointIndex returns the index of the complete checkpoint that precedes the entries of a file,
// or 0.
func checkpointIndex(path string) (index uint64, err error) {
	r, err := trace.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for e := new(trace.Event); ; {
		switch err := r.Read(e); {
		case errors.Is(err, io.EOF), err == nil && e.Kind == trace.KindEntry:
			return 0, nil
		case err != nil:
			return 0, err
		case e.Kind == trace.KindCheckpoint:
			index = e.Index
		case e.Kind == trace.KindCheckpointEnd:
			return index, nil
		}
	}
}

// explainDeleted adds advice to the error of a file that has vanished since it was listed.
func explainDeleted(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, errors.New("rotation deleted the file during the check: "+
			"check a copy of the directory, or a later period"))
	}
	return err
}
