package twin

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/trace"
)

// maxSkew is how far the recorders' wall clocks may differ, in nanoseconds. The log is followed for
// that long beyond the selected period, so that it has the grants of the period's admissions.
const maxSkew = int64(time.Minute)

// maxSightings is about how many sightings all clocks together keep.
const maxSightings = 1 << 15

// input is the files that a check reads.
type input struct {
	files          []*file
	nodes, clients [][]*file // the streams, each with its oldest file first
	clocks         []*clock
	rho            drift
	// from and to are the selected period in nanoseconds since 1970, or the least and the greatest
	// value that leaves room for maxSkew.
	from, to int64
	// start is the index of the checkpoint at which the check begins, or 0 for as early as
	// possible.
	start uint64
	// truncated names the clients whose rotated files begin or end within the period.
	truncated []string

	progress    func(read, total int64)
	mu          sync.Mutex
	read, total int64
}

// file is a trace file.
type file struct {
	path   string
	header trace.Event
	id     position // of its line 0
	clock  *clock
	// A node's file may name its cluster, and begin with the preamble or checkpoint of an entry.
	// The leases that it does not list expire within leaseTTL.
	cluster    string
	checkpoint uint64
	leaseTTL   int64
}

// position is a line of a file. Those of one stream are in its order, and none is 0.
type position uint64

const lineBits = 40

func (in *input) fileAt(p position) *file { return in.files[p>>lineBits] }
func (p position) line() int              { return int(p & (1<<lineBits - 1)) }

func (in *input) place(p position) string {
	return fmt.Sprintf("%s:%d", in.fileAt(p).path, p.line())
}

// date returns the wall clock time of a reading in the file. It is 0 for releases up to 0.4.0.
func (f *file) date(reading int64) int64 {
	if f.header.Wall == 0 {
		return 0
	}
	return f.header.Wall + reading - f.header.At
}

// inPeriod reports whether a reading in the file of a position may be in the selected period.
func (in *input) inPeriod(p position, reading int64) bool {
	date := in.fileAt(p).date(reading)
	return in.overlaps(date, date)
}

// precedesPeriod reports whether a reading in the file of a position is long before the period.
func (in *input) precedesPeriod(p position, reading int64) bool {
	date := in.fileAt(p).date(reading)
	return date != 0 && date < in.from-maxSkew
}

// overlaps reports whether the time between two dates, each 0 if unknown, may be in the period.
func (in *input) overlaps(first, last int64) bool {
	return (first == 0 || first <= in.to) && (last == 0 || last >= in.from)
}

// selectInput reads the headers of files, and leaves out those that the period does not need.
// The check begins no earlier than the checkpoint of the entry start.
func selectInput(paths []string, opts Options, start uint64) (*input, error) {
	if len(paths) == 0 {
		return nil, errors.New("twin: no files to check")
	}
	in := &input{from: nanos(opts.From, math.MinInt64+maxSkew), progress: opts.Progress,
		to: nanos(opts.To, math.MaxInt64-2*maxSkew)}
	files, err := readBeginnings(paths)
	if err != nil {
		return nil, err
	}
	var nodes, clients []*file
	for _, f := range files {
		switch {
		case f.header.Role != trace.RoleNode:
			clients = append(clients, f)
		case f.header.Wall <= in.to+maxSkew:
			nodes = append(nodes, f)
		}
	}
	nodes, err = in.selectCluster(nodes)
	if err != nil {
		return nil, err
	}
	in.start = max(start, in.chooseStart(nodes))
	in.nodes, in.clients = groupStreams(nodes), groupStreams(clients)
	for _, s := range in.clients {
		if h := &s[0].header; h.Segment > 1 && h.Wall > in.from {
			in.noteTruncated(s[0])
		}
	}
	for i := range in.nodes {
		s := &in.nodes[i]
		for len(*s) > 1 && (*s)[1].checkpoint > 0 && (*s)[1].checkpoint <= in.start {
			*s = (*s)[1:]
		}
	}
	in.files = slices.Concat(slices.Concat(in.nodes...), slices.Concat(in.clients...))
	return in, in.prepareFiles()
}

func (in *input) noteTruncated(client *file) {
	if name := client.header.Recorder; !slices.Contains(in.truncated, name) {
		in.truncated = append(in.truncated, name)
	}
}

// nanos returns a time in nanoseconds since 1970, or unset for the zero time.
func nanos(t time.Time, unset int64) int64 {
	if t.IsZero() {
		return unset
	}
	return min(max(1, int64(t.Sub(time.Unix(0, 0)))), math.MaxInt64-2*maxSkew) // Sub saturates
}

// readBeginnings reads the first lines of files, and refuses copies of one file.
func readBeginnings(paths []string) (files []*file, err error) {
	type segment struct {
		stream string
		number uint64
	}
	seen := map[segment]string{}
	for _, path := range paths {
		f, err := readBeginning(path)
		if err != nil {
			return nil, err
		}
		s := segment{f.header.Stream, f.header.Segment}
		if other, known := seen[s]; known && s.stream != "" {
			return nil, fmt.Errorf("%s and %s are copies of one trace file: "+
				"pass only the one that was copied last", other, path)
		}
		seen[s], files = path, append(files, f)
	}
	return files, nil
}

// maxFirstEvents is how many events of a new cluster are searched for its id.
const maxFirstEvents = 1024

func readBeginning(path string) (*file, error) {
	header, err := trace.ReadHeader(path)
	f := &file{path: path, header: header}
	if err != nil || header.Role != trace.RoleNode {
		return f, err
	}
	entries := 0
	_ = scan(path, func(e *trace.Event, line int) bool { // the log reader reports an error
		switch {
		case e.Kind == trace.KindEntry:
			entries++
		case isStart(e.Kind) && entries == 0:
			f.checkpoint, f.leaseTTL = e.Index, min(max(0, e.TTL), maxQuantity)
		case e.Kind == trace.KindCluster:
			f.cluster = e.Hash
		}
		return f.cluster == "" && line < maxFirstEvents
	})
	return f, nil
}

// selectCluster returns the nodes' files of the cluster that ran at the start of the period. A
// recovery starts another cluster, whose files may be in the same directory.
func (in *input) selectCluster(nodes []*file) ([]*file, error) {
	var current *file
	byDate := func(a, b *file) int { return cmp.Compare(a.header.Wall, b.header.Wall) }
	for _, f := range slices.SortedStableFunc(slices.Values(nodes), byDate) {
		switch wall := f.header.Wall; {
		case f.cluster == "":
		case current == nil || wall <= in.from:
			current = f
		case f.cluster != current.cluster && wall <= in.to:
			return nil, fmt.Errorf("%s and %s are of different clusters, which began these "+
				"files at %s and %s: pass the files of one cluster's nodes, or select a period",
				current.path, f.path, formatWall(current.header.Wall), formatWall(wall))
		}
	}
	return slices.DeleteFunc(nodes, func(f *file) bool {
		return f.cluster != "" && f.cluster != current.cluster
	}), nil
}

// chooseStart returns the index of the last complete preamble or checkpoint from which the files
// have every lease of the period, or 0.
func (in *input) chooseStart(nodes []*file) uint64 {
	latestFirst := func(a, b *file) int { return cmp.Compare(b.checkpoint, a.checkpoint) }
	for _, f := range slices.SortedFunc(slices.Values(nodes), latestFirst) {
		if wall := f.header.Wall; f.checkpoint > 0 && wall != 0 && wall+f.leaseTTL <= in.from-maxSkew {
			if f.hasCheckpointEnd() {
				return f.checkpoint
			}
		}
	}
	return 0
}

func (f *file) hasCheckpointEnd() (found bool) {
	_ = scan(f.path, func(e *trace.Event, _ int) bool { // a damaged checkpoint has no end
		found = e.Kind == trace.KindPreambleEnd || e.Kind == trace.KindCheckpointEnd
		return !found && e.Kind != trace.KindEntry
	})
	return found
}

// groupStreams groups the files that one process wrote. A file that was not rotated is alone.
func groupStreams(files []*file) (streams [][]*file) {
	places := map[string]int{}
	for _, f := range files {
		i, known := places[f.header.Stream]
		if !known || f.header.Stream == "" {
			i, streams = len(streams), append(streams, nil)
			places[f.header.Stream] = i
		}
		streams[i] = append(streams[i], f)
	}
	for _, s := range streams {
		slices.SortStableFunc(s, func(a, b *file) int {
			return cmp.Compare(a.header.Segment, b.header.Segment)
		})
	}
	return streams
}

// prepareFiles numbers the files, and gives them their clocks.
func (in *input) prepareFiles() error {
	clocks := map[string]*clock{}
	for i, f := range in.files {
		h, first := &f.header, in.files[0]
		if h.Run != first.header.Run {
			return fmt.Errorf("%s:1: the file is of run %q, and %s of run %q: "+
				"pass the files of one run", f.path, h.Run, first.path, first.header.Run)
		}
		if clocks[h.Clock] == nil {
			clocks[h.Clock] = &clock{cells: map[int64]cell{}}
			in.clocks = append(in.clocks, clocks[h.Clock])
		}
		f.id, f.clock = position(i)<<lineBits, clocks[h.Clock]
		if h.Role == trace.RoleNode {
			f.clock.ofNode, in.rho = true, max(in.rho, drift(h.DriftPPM))
		}
		info, err := os.Stat(f.path) //nolint:forbidigo // the size affects no verdict
		if err == nil {              // otherwise it fails when it is read
			in.total += info.Size()
		}
	}
	for _, c := range in.clocks {
		c.rho, c.maxCells = in.rho, max(256, maxSightings/len(in.clocks))
	}
	return nil
}

// explainDeleted adds advice to the error of a file that has vanished since it was listed.
func explainDeleted(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, errors.New("if rotation deleted the file during the check, "+
			"check a copy of the directory, or a later period"))
	}
	return err
}
