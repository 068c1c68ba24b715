package trace

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"syscall"
	"time"
)

// A rotated file is named RECORDER-STREAM-SEGMENT.jsonl. A stream is the UTC time of its start and
// some random characters, so the names of one recorder sort in the order of writing.
const (
	streamLayout = "20060102T150405.000000Z"
	streamRandom = 8
	// maxNamePrefix keeps a file name within the 255 bytes that file systems allow.
	maxNamePrefix = 128
)

var (
	rotatedName  = regexp.MustCompile(`-\d{8}T\d{6}\.\d{6}Z-[A-Z2-7]{8}-\d{8,}\.jsonl$`)
	unsafeInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)
)

func fileName(header *Event) string {
	recorder := unsafeInName.ReplaceAllString(header.Recorder, "_")
	return fmt.Sprintf("%.*s-%s-%08d%s",
		maxNamePrefix, recorder, header.Stream, header.Segment, suffixPlain)
}

// directory is the state of a rotating writer.
type directory struct {
	path          string
	needsPreamble bool // only Rotate starts a new file
	budget        int64
	log           *slog.Logger

	// header.Segment is the last number used. header.N counts the events that were lost before that
	// file, and that no gap line reports.
	header  Event
	current segment
	// capacity is the size of the rotated files when the disk was last full, or their greatest size
	// since. Files are sized by it, so that a disk below the budget also holds several.
	capacity      int64
	retryAt       time.Time       // before it, no file is started because of lost events
	reclaimFailed bool            // deleting files made no room, and little was written since
	writtenInARow int             // the bytes of events written since the last failure
	reclaimedAt   time.Time       // when a full disk last caused a deletion within the budget
	isCopy        map[string]bool // by name, for the files of the last listing

	failure error // the last one since the last message about lost events
	loss    lossLog
}

// segment is the file that is being written. The zero value stands for none.
type segment struct {
	path       string
	created    time.Time
	hasEvents  bool // after its preamble
	hasEntries bool // or a preamble
}

// create starts the next file. A failure uses up the file's number.
func (d *directory) create(b *boundary) (out output, err error) {
	d.header.Segment++
	d.header.At, d.header.Wall = b.at, b.wall.UnixNano()
	path := filepath.Join(d.path, fileName(&d.header))
	line := appendEvent(nil, &d.header)
	err = d.retryOnDiskFull(len(line), func() error {
		if err := os.MkdirAll(d.path, 0o750); err != nil {
			return err
		}
		f, err := openFile(path)
		if err != nil {
			return err
		}
		out, d.current = output{file: f}, segment{path: path, created: b.wall}
		if err := out.write(line); err != nil {
			return errors.Join(err, d.close(&out, true))
		}
		return nil
	})
	if err != nil {
		d.retryAt = time.Now().Add(retryInterval)
	}
	return out, err
}

// openFile creates and locks a rotated file. Tests replace it to simulate a full disk.
var openFile = func(path string) (file, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return nil, err
	}
	lockFile(f)
	return f, nil
}

func (d *directory) write(out *output, lines []byte) error {
	return d.retryOnDiskFull(len(lines), func() error { return out.write(lines) })
}

// close closes the current file, and deletes it if remove is set.
func (d *directory) close(out *output, remove bool) error {
	err := out.file.Close()
	if remove {
		_ = os.Remove(d.current.path) // if this fails, the budget removes the file later
	}
	*out, d.current = output{}, segment{}
	return err
}

// deleted reports whether the current file, to which size bytes were written, has been deleted,
// moved or emptied. An emptied file has no header, and is removed.
func (d *directory) deleted(size int64) bool {
	if d.current.path == "" {
		return false
	}
	info, err := os.Stat(d.current.path)
	if err == nil && info.Size() == 0 && size > 0 {
		return os.Remove(d.current.path) == nil
	}
	return errors.Is(err, fs.ErrNotExist)
}

func isDiskFull(err error) bool {
	const errorHandleDiskFull, errorDiskFull = syscall.Errno(39), syscall.Errno(112)
	if runtime.GOOS == "windows" &&
		(errors.Is(err, errorHandleDiskFull) || errors.Is(err, errorDiskFull)) {
		return true
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// isDiskFailure distinguishes a full or failing disk from a wrong path.
func isDiskFailure(err error) bool {
	return isDiskFull(err) || errors.Is(err, syscall.EFBIG) || errors.Is(err, syscall.EIO) ||
		errors.Is(err, syscall.EROFS) // the kernel remounts a failing file system read-only
}
