package trace

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const (
	testBudget   = MinMaxBytes
	testFileSize = testBudget / filesPerBudget
)

var fleetHeader = Event{Run: "run", Recorder: "app", Role: RoleFleet}

// recording is a rotating writer that is used as a node or a client would.
type recording struct {
	*Writer
	t      *testing.T
	dir    string
	log    bytes.Buffer
	index  uint64 // of the last entry
	limits int    // lines in a preamble
}

func record(t *testing.T, dir string, header Event, opts ...Option) *recording {
	t.Helper()
	r := &recording{t: t, dir: dir, limits: 3}
	opts = append([]Option{WithMaxBytes(testBudget),
		WithLogger(slog.New(slog.NewTextHandler(&r.log, nil)))}, opts...)
	var err error
	if r.Writer, err = CreateDir(dir, header, counter(), opts...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func (r *recording) state() func(Sink) {
	return func(emit Sink) {
		emit(Event{Kind: KindPreamble, Index: r.index})
		for range r.limits {
			emit(Event{Kind: KindLimit, Amount: 1})
		}
		emit(Event{Kind: KindPreambleEnd})
	}
}

// entries records n entries of about 200 bytes, a millisecond apart, and waits for the writer.
func (r *recording) entries(n int) {
	for range n {
		if r.RotationDue() {
			r.Rotate(r.state())
		}
		r.index++
		r.Record(Event{Kind: KindEntry, Index: r.index, Hash: strings.Repeat("0", 150)})
		time.Sleep(time.Millisecond) //nolint:forbidigo // in a synctest bubble
	}
	idle(delayPlain)
}

func idle(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
	synctest.Wait()
}

func (r *recording) files() []string {
	files, _ := filepath.Glob(filepath.Join(r.dir, "*"+r.Writer.dir.header.Stream+"*"))
	return files
}

// read returns the retained events. It fails the test if entries are missing where no gap says so,
// or if a node's file after the first does not begin with a preamble.
func (r *recording) read() (events []Event, reader *Reader) {
	r.t.Helper()
	reader, err := OpenStream(r.files())
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = reader.Close() }()
	var last uint64
	for {
		e, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			if read, total := reader.Progress(); read == 0 || read != total {
				r.t.Errorf("at the end, got a progress of %d of %d bytes", read, total)
			}
			return events, reader
		case err != nil:
			r.t.Fatal(err)
		case r.Writer.dir.needsPreamble && reader.Line() == 2 && reader.segment > 1 &&
			e.Kind != KindPreamble:
			r.t.Fatalf("%s begins with a %s, want a preamble", reader.Name(), e.Kind)
		case e.Kind == KindGap:
			last = 0
		case e.Kind == KindEntry && last != 0 && e.Index != last+1:
			r.t.Fatalf("%s: entry %d follows entry %d without a gap", reader.Name(), e.Index, last)
		case e.Index != 0:
			last = e.Index
		}
		events = append(events, e)
	}
}

func count(events []Event, kind Kind) (n int) {
	for _, e := range events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

func dirSize(dir string) (total int64) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			total += info.Size()
		}
	}
	return total
}

func forEachRole(t *testing.T, test func(t *testing.T, header Event)) {
	for _, header := range []Event{nodeHeader, fleetHeader} {
		t.Run(header.Role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, header) })
		})
	}
}

func TestRotationKeepsTheBudget(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header)
		for i := range 100 {
			r.entries(10)
			const slack = testFileSize + 512 // one file, with its last event and end line
			if size := dirSize(r.dir); size > testBudget+slack || i > 40 && size < testBudget-slack {
				t.Fatalf("after %d entries: %d bytes, want %d ± %d", r.index, size, testBudget, slack)
			}
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		events, reader := r.read()
		if count(events, KindGap) > 0 || events[len(events)-1].Index != r.index || !reader.Complete() ||
			reader.Continues() || r.Lost() > 0 || r.log.Len() > 0 {
			t.Errorf("got %d gaps, last %+v, complete %v, log %q; want an unbroken, complete stream",
				count(events, KindGap), events[len(events)-1], reader.Complete(), &r.log)
		}
		if n := len(r.files()); n < filesPerBudget-2 || n > filesPerBudget+1 {
			t.Errorf("got %d files, want about %d", n, filesPerBudget)
		}
	})
}

func TestRotationByAge(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header)
		start := time.Now()
		r.entries(1)
		for _, step := range []struct {
			idle  time.Duration
			files int
		}{{59 * time.Minute, 1}, {2 * time.Minute, 2}} {
			idle(step.idle)
			if r.entries(1); len(r.files()) != step.files {
				t.Fatalf("after %v: got %v, want %d files", time.Since(start), r.files(), step.files)
			}
		}
		second, err := ReadHeader(r.files()[1])
		if age := time.Unix(0, second.Wall).Sub(start); err != nil || second.Segment != 2 ||
			age < maxFileAge || age > time.Since(start) {
			t.Errorf("got %+v, %v; want segment 2, dated after an hour", second, err)
		}
	})
}

func TestAFileWithoutEventsIsNotRotated(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header)
		if idle(maxFileAge + time.Minute); len(r.files()) != 1 || r.RotationDue() {
			t.Errorf("got %v, preamble due %v; want one file", r.files(), r.RotationDue())
		}
	})
}

func TestPreamblesKeepTheirPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := record(t, t.TempDir(), nodeHeader)
		r.Record(Event{Kind: KindRestore})
		r.Rotate(r.state())
		r.entries(2)
		r.Rotate(r.state())
		r.entries(1)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		events, _ := r.read()
		if len(r.files()) != 2 || len(events) != 14 || events[1].At != events[5].At ||
			events[8].Kind != KindPreamble ||
			!slices.IsSortedFunc(events, func(a, b Event) int { return int(a.At - b.At) }) {
			t.Errorf("got %v in %v, want 14 events in order in two files", events, r.files())
		}
	})
}

func TestPreambleOfAPlainWriterAppends(t *testing.T) {
	path, w := create(t, "n1.jsonl")
	w.Record(Event{Kind: KindEntry, Index: 1})
	w.Rotate((&recording{index: 1}).state())
	w.Record(Event{Kind: KindEntry, Index: 2})
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if events, _ := content(t, path); len(events) != 4 || events[1].Kind != KindPreamble {
		t.Errorf("got %v, want a preamble between two entries", events)
	}
}

func TestABudgetSmallerThanAPreamble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := record(t, t.TempDir(), nodeHeader)
		r.limits = 2000 // about 80 KB
		r.entries(1000)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		events, reader := r.read()
		if len(r.files()) != 1 || count(events, KindPreambleEnd) != 1 || reader.segment > 4 {
			t.Errorf("got %v, want the last of at most 4 files", r.files())
		}
	})
}

func TestTheBudgetCoversOtherProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		live := record(t, dir, nodeHeader)
		live.entries(1)
		data, err := os.ReadFile(live.files()[0])
		kept := []string{live.files()[0], filepath.Join(dir, "n1-1798546555000000000.jsonl"),
			filepath.Join(dir, "keep-"+filepath.Base(live.files()[0]))}
		for _, path := range kept[1:] {
			err = errors.Join(err, os.WriteFile(path, data, 0o600))
		}
		var starts []*recording
		for range 100 { // a crash loop
			r := record(t, dir, fleetHeader)
			r.entries(8)
			starts, err = append(starts, r), errors.Join(err, r.Close())
		}
		for _, path := range kept {
			_, missing := os.Stat(path)
			err = errors.Join(err, missing)
		}
		if size := dirSize(dir); err != nil || size > testBudget+testFileSize ||
			size < testBudget-testFileSize || len(starts[0].files()) > 0 || len(starts[80].files()) != 1 {
			t.Errorf("got %d bytes, %v; want the newest %d bytes", size, err, testBudget)
		}
	})
}

func TestQueueOverflowEndsTheFile(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header, WithQueueBytes(1), WithMaxBytes(DefaultMaxBytes))
		synctest.Wait()
		for range 2000 {
			r.index++
			r.Record(Event{Kind: KindEntry, Index: r.index})
		}
		idle(checkInterval)
		r.entries(5)
		first, reader := content(t, r.files()[0])
		events, _ := r.read()
		gap := first[len(first)-1]
		if gap.Kind != KindGap || gap.N != r.Lost() || !reader.Continues() || reader.Complete() ||
			count(events, KindEntry)+int(gap.N) != 2005 || count(events, KindGap) != 1 {
			t.Errorf("the first file ends with %+v; want the only gap, of %d events", gap, r.Lost())
		}
	})
}

func TestADeletedDirectoryIsRecreated(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, filepath.Join(t.TempDir(), "trace"), header)
		for _, remove := range []func() error{
			func() error { return os.RemoveAll(r.dir) },
			func() error { return os.Truncate(r.files()[0], 0) },
		} {
			if err := remove(); err != nil {
				t.Fatal(err)
			}
			idle(2 * checkInterval)
			r.entries(3)
			if events, _ := r.read(); count(events, KindEntry) != 3 || len(r.files()) != 1 {
				t.Errorf("got %v in %v, want three entries in one file", events, r.files())
			}
		}
	})
}

// smallDisk is a file that fails when its directory would exceed a capacity.
type smallDisk struct {
	file
	dir      string
	capacity *atomic.Int64
}

func (d smallDisk) WriteAt(p []byte, at int64) (int, error) {
	if dirSize(d.dir)+int64(len(p)) > d.capacity.Load() {
		n, _ := d.file.WriteAt(p[:len(p)/2], at)
		return n, syscall.ENOSPC
	}
	return d.file.WriteAt(p, at)
}

func limitDisk(t *testing.T, bytes int64) *atomic.Int64 {
	capacity, open := new(atomic.Int64), openFile
	capacity.Store(bytes)
	t.Cleanup(func() { openFile = open })
	openFile = func(path string) (file, error) {
		f, err := open(path)
		return smallDisk{f, filepath.Dir(path), capacity}, err
	}
	return capacity
}

func TestRecordingResumesAfterAFullDisk(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		capacity := limitDisk(t, 0) // also at the start
		r := record(t, t.TempDir(), header)
		for round := range 2 {
			capacity.Store(0)
			for range 10 {
				r.entries(5)
				idle(time.Second)
			}
			capacity.Store(DefaultMaxBytes)
			idle(2 * retryInterval)
			r.entries(5)
			events, reader := r.read()
			if count(events, KindEntry) != 5*(round+1) || count(events, KindGap) != round ||
				len(r.files()) != round+1 || reader.Header().Segment < 2 {
				t.Fatalf("round %d: got %v in %v, want 5 entries a round", round, events, r.files())
			}
		}
		if err := r.Close(); !errors.Is(err, syscall.ENOSPC) || r.Lost() < 100 {
			t.Errorf("got %v and %d lost events, want ENOSPC and at least 100", err, r.Lost())
		}
		if n := strings.Count(r.log.String(), "no space left"); n != 2 {
			t.Errorf("got %q, want a warning at the start and one at the end", &r.log)
		}
	})
}

func TestADiskSmallerThanTheBudget(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		const capacity = 2 * MinMaxBytes
		limitDisk(t, capacity)
		r := record(t, t.TempDir(), header, WithMaxBytes(DefaultMaxBytes))
		r.entries(2000) // the first file fills the disk, and has to go
		lost := r.Lost()
		r.entries(1500)
		events, _ := r.read()
		size := dirSize(r.dir)
		if r.Lost() > lost || count(events, KindGap) > 0 || size < capacity*3/4 {
			t.Errorf("got %d bytes and %d more lost events, want nearly %d and none",
				size, r.Lost()-lost, capacity)
		}
		if n := strings.Count(r.log.String(), "deleted below the disk budget"); n != 1 {
			t.Errorf("got the log %q, want one warning about the deletions", &r.log)
		}
	})
}

func TestFilesAreKeptIfDeletingThemDoesNotHelp(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		capacity := limitDisk(t, DefaultMaxBytes)
		r := record(t, t.TempDir(), header, WithMaxBytes(8*testBudget))
		r.entries(1500)
		before := len(r.files())
		capacity.Store(0)
		for range 20 {
			r.entries(5)
			idle(time.Second)
		}
		if after := len(r.files()); after != before-1 {
			t.Errorf("%d of %d files are left, want all but one", after, before)
		}
	})
}

func TestCreateDirRejectsMistakes(t *testing.T) {
	file := write(t, "file", "")
	for dir, budget := range map[string]int64{
		"": 0, file: 0, filepath.Join(file, "below"): 0, t.TempDir(): MinMaxBytes - 1, t.TempDir(): -1,
	} {
		if w, err := CreateDir(dir, nodeHeader, counter(), WithMaxBytes(budget)); err == nil {
			t.Errorf("%q with %d bytes: got no error, then %v on Close", dir, budget, w.Close())
		}
	}
}

func TestConcurrentRecordersLoseNothingAcrossFiles(t *testing.T) {
	const goroutines, each = 4, 1000
	r := record(t, t.TempDir(), fleetHeader, WithMaxBytes(8*testBudget))
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			for range each {
				r.Record(Event{Kind: KindAdmit, N: 1})
			}
		})
	}
	wg.Wait()
	err := r.Close()
	events, _ := r.read()
	if err != nil || len(events) != goroutines*each || len(r.files()) < 4 ||
		!slices.IsSortedFunc(events, func(a, b Event) int { return int(a.At - b.At) }) {
		t.Errorf("got %d events in %v, %v; want %d in order",
			len(events), r.files(), err, goroutines*each)
	}
}

func TestOpenStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, other := record(t, t.TempDir(), fleetHeader), record(t, t.TempDir(), fleetHeader)
		r.entries(70)
		f := r.files()
		read := func(paths ...string) (gaps int, continues bool, err error) {
			reader, err := OpenStream(paths)
			if err != nil {
				return 0, false, err
			}
			defer func() { _ = reader.Close() }()
			for e := (Event{}); err == nil; err = reader.Read(&e) {
				gaps += count([]Event{e}, KindGap)
			}
			return gaps, reader.Continues(), err
		}
		for want, paths := range [][]string{{f[0], f[1]}, {f[0], f[2]}} {
			gaps, continues, err := read(paths...)
			if gaps != want || !continues || !errors.Is(err, io.EOF) {
				t.Errorf("%v: got %d gaps, continues %v, %v; want %d", paths, gaps, continues, err, want)
			}
		}
		for _, paths := range [][]string{{f[1], f[0]}, {other.files()[0], f[1]}} {
			if _, _, err := read(paths...); !errors.As(err, new(*FormatError)) {
				t.Errorf("%v: got %v, want a FormatError", paths, err)
			}
		}
		if _, _, err := read(f[0], f[1]+".deleted"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a deleted file: got %v, want fs.ErrNotExist", err)
		}
	})
}
