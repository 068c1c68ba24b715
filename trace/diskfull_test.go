package trace

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// faultyFile calls fault with the end offset of each write, and fails the write with its error.
type faultyFile struct {
	file
	fault func(end int64) error
}

func (f faultyFile) WriteAt(p []byte, at int64) (int, error) {
	if err := f.fault(at + int64(len(p))); err != nil {
		return 0, err
	}
	return f.file.WriteAt(p, at)
}

func injectFault(t *testing.T, fault func(end int64) error) {
	open := openFile
	t.Cleanup(func() { openFile = open })
	openFile = func(path string) (file, error) {
		f, err := open(path)
		return faultyFile{f, fault}, err
	}
}

// limitFileSize simulates a full disk on which deleting files makes no room.
func limitFileSize(t *testing.T) *atomic.Int64 {
	limit := new(atomic.Int64)
	limit.Store(DefaultMaxBytes)
	injectFault(t, func(end int64) error {
		if end > limit.Load() {
			return syscall.ENOSPC
		}
		return nil
	})
	return limit
}

// burst records n entries of about 200 bytes at once.
func (r *recording) burst(n int) {
	if r.RotationDue() {
		r.Rotate(r.state())
	}
	for range n {
		r.index++
		r.Record(Event{Kind: KindEntry, Index: r.index, Hash: strings.Repeat("0", 150)})
	}
}

func countExisting(paths []string) (n int) {
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			n++
		}
	}
	return n
}

// Rotation by size used to start a file, and so a preamble, after every 4 KiB of lost events.
func TestAFullDiskIsRetriedOnceASecond(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		limitDisk(t, 0)
		r := record(t, t.TempDir(), header, WithMaxBytes(DefaultMaxBytes))
		for range 300 {
			r.burst(50)
			idle(10 * time.Millisecond)
		}
		_ = r.Close()
		if attempts := r.Writer.dir.header.Segment; attempts < 2 || attempts > 4 {
			t.Errorf("got %d attempts to create a file in 3 seconds, want 2 to 4", attempts)
		}
	})
}

// Each successful header used to permit another deletion, until the history was gone.
func TestHistorySurvivesADiskThatAcceptsOnlyHeaders(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		limit := limitFileSize(t)
		r := record(t, t.TempDir(), header, WithMaxBytes(8*testBudget))
		r.limits = 200
		r.entries(1500)
		old := r.files()
		limit.Store(4 << 10)
		for range 30 {
			r.burst(100)
			idle(time.Second)
		}
		if left := countExisting(old); left < len(old)-1 {
			t.Errorf("%d of %d files are left, want all but one", left, len(old))
		}
	})
}

// Events that were lost while no file could be written used to appear in no gap.
func TestGapsCountEveryLostEvent(t *testing.T) {
	for name, size := range map[string]int64{"no header fits": 0, "only a header fits": 350} {
		t.Run(name, func(t *testing.T) {
			forEachRole(t, func(t *testing.T, header Event) {
				limit := limitFileSize(t)
				r := record(t, t.TempDir(), header)
				r.entries(5)
				limit.Store(size)
				for range 7 {
					r.entries(10)
					idle(time.Second)
				}
				limit.Store(DefaultMaxBytes)
				idle(2 * retryInterval)
				r.entries(5)
				events, _ := r.read()
				var reported int64
				for _, e := range events {
					if e.Kind == KindGap {
						reported += e.N
					}
				}
				if count(events, KindEntry) != 10 || reported < 70 || reported != r.Lost() {
					t.Errorf("got %d entries, gaps of %d events and Lost %d; want 10, and twice at least 70",
						count(events, KindEntry), reported, r.Lost())
				}
				want := fmt.Sprintf(`recording resumed" dir=\S+ lost=%d\n$`, reported)
				if log := r.log.String(); !regexp.MustCompile(want).MatchString(log) ||
					strings.Count(log, "resumed") != 1 {
					t.Errorf("got the log %q, want one match of %s", log, want)
				}
			})
		})
	}
}

func TestAReadOnlyFileSystemIsADiskFailure(t *testing.T) {
	injectFault(t, func(int64) error { return syscall.EROFS })
	if err := record(t, t.TempDir(), nodeHeader).Close(); !errors.Is(err, syscall.EROFS) {
		t.Errorf("got %v from Close, want EROFS", err)
	}
}

func TestAnOversizedEventIsLoggedAsSuch(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header)
		r.Record(Event{Kind: KindEntry, Index: 1, Hash: strings.Repeat("0", MaxLine)})
		if err := r.Close(); err != nil || !strings.Contains(r.log.String(), "the line limit") {
			t.Errorf("got %v and the log %q, want a warning about the line limit", err, &r.log)
		}
	})
}

func TestCloseLogsAStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stalled atomic.Bool
		release := make(chan struct{})
		defer close(release)
		injectFault(t, func(int64) error {
			if stalled.Load() {
				<-release
			}
			return nil
		})
		r := record(t, t.TempDir(), fleetHeader)
		stalled.Store(true)
		err := r.Close()
		if !errors.Is(err, ErrStalled) || !strings.Contains(r.log.String(), "does not respond") {
			t.Errorf("got %v and the log %q, want ErrStalled and a warning", err, &r.log)
		}
	})
}

// Renamed copies used to count against the budget, and to evict the recorder's own files.
func TestCopiesAreNeitherCountedNorDeleted(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		r := record(t, t.TempDir(), header)
		r.entries(400)
		var copies []string
		for _, path := range r.files()[:8] {
			copies = append(copies, filepath.Join(r.dir, "keep-"+filepath.Base(path)))
			data, err := os.ReadFile(path)
			if err = errors.Join(err, os.WriteFile(copies[len(copies)-1], data, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		r.entries(100)
		kept := countExisting(copies)
		if own := len(r.files()) - kept; kept != len(copies) || own < filesPerBudget-2 {
			t.Errorf("got %d copies and %d other files, want 8 and about %d", kept, own, filesPerBudget)
		}
	})
}

func TestOtherUsersCannotReadRotatedFiles(t *testing.T) {
	r := record(t, filepath.Join(t.TempDir(), "trace"), nodeHeader)
	for path, allowed := range map[string]os.FileMode{r.dir: 0o750, r.files()[0]: 0o640} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if runtime.GOOS != "windows" && info.Mode().Perm()&^allowed != 0 {
			t.Errorf("%s: got mode %v, want at most %v", path, info.Mode(), allowed)
		}
	}
}

// A deletion whose space was freed late used to be the last one, unless a whole file fitted there.
func TestDeletionResumesAfterSpaceIsFreedLate(t *testing.T) {
	forEachRole(t, func(t *testing.T, header Event) {
		limit := limitFileSize(t)
		r := record(t, t.TempDir(), header, WithMaxBytes(16*testBudget)) // a file has 64 KiB
		r.entries(3000)
		old := r.files()
		for round, size := range []int64{4 << 10, 32 << 10} {
			limit.Store(size)
			for range 40 {
				r.burst(25)
				idle(time.Second)
			}
			if deleted := len(old) - countExisting(old); (deleted > 1) != (round > 0) {
				t.Errorf("with room for %d bytes, %d of %d files were deleted", size, deleted, len(old))
			}
		}
	})
}

// The part of a preamble that fits must not count as room that a deletion has made.
func TestHistorySurvivesAPreambleThatNeverFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := limitFileSize(t)
		r := record(t, t.TempDir(), Event{Run: "run", Recorder: "n1", Role: RoleNode},
			WithMaxBytes(256*testBudget))
		r.limits = 3 * batchBytes / 40
		for range 6 {
			r.burst(6000)
			idle(time.Second)
		}
		old := r.files()
		limit.Store(3 * batchBytes / 2)
		for range 10 {
			r.burst(100)
			idle(time.Second)
		}
		if left := countExisting(old); len(old) < 5 || left < len(old)-1 {
			t.Errorf("%d of %d files are left, want all but one of several", left, len(old))
		}
	})
}
