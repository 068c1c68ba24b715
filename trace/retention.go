package trace

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// maxFiles bounds the rotated files of a directory, which many short-lived processes could
// otherwise fill with hundreds of thousands. It is over five years of one recorder's hourly files.
const maxFiles = 50_000

// reclaimEpisode is how long a disk must have had room before a deletion is logged again.
const reclaimEpisode = 24 * time.Hour

// rotatedFile is a file of any process that counts against the budget.
type rotatedFile struct {
	path     string
	size     int64
	modified time.Time
}

// list returns the rotated files, oldest first, and their total size. It skips users' copies, and
// what it cannot read.
func (d *directory) list() (files []rotatedFile, total int64) {
	entries, _ := os.ReadDir(d.path) // creating the next file reports a bad directory
	cached := d.isCopy
	d.isCopy = make(map[string]bool, len(cached))
	for _, entry := range entries {
		if !entry.Type().IsRegular() || !rotatedName.MatchString(entry.Name()) ||
			d.isForeign(entry.Name(), cached) {
			continue
		}
		// The creator of an empty file may not have locked it yet.
		info, err := entry.Info()
		if err == nil && (info.Size() > 0 || time.Since(info.ModTime()) > maxFileAge) {
			files = append(files,
				rotatedFile{filepath.Join(d.path, entry.Name()), info.Size(), info.ModTime()})
			total += info.Size()
		}
	}
	slices.SortFunc(files, func(a, b rotatedFile) int {
		return cmp.Or(a.modified.Compare(b.modified), cmp.Compare(a.path, b.path))
	})
	return files, total
}

// isForeign reports whether a file with a rotated file's suffix is outside the budget: a user has
// named it, as in keep-n1-….jsonl, or this process may not read it. It reads each header once.
func (d *directory) isForeign(name string, cached map[string]bool) bool {
	isCopy, ok := cached[name]
	if !ok {
		header, err := ReadHeader(filepath.Join(d.path, name))
		if err != nil {
			// A malformed file is still being created, or its recorder crashed before the header.
			return !errors.As(err, new(*FormatError))
		}
		isCopy = fileName(&header) != name
	}
	d.isCopy[name] = isCopy
	return isCopy
}

// prune deletes the oldest files until the directory is within its budget.
func (d *directory) prune() {
	files, total := d.list()
	d.capacity = max(d.capacity, total)
	count := len(files)
	for _, f := range files {
		if total <= d.budget && count <= maxFiles {
			return
		}
		if d.remove(f.path) {
			total, count = total-f.size, count-1
		}
	}
}

// retryOnDiskFull calls write, which adds size bytes to the directory. If the disk is full, it
// deletes old files and calls write once more.
func (d *directory) retryOnDiskFull(size int, write func() error) error {
	err := write()
	if isDiskFull(err) && !d.reclaimFailed && d.reclaim(int64(size)) {
		err = write()
		d.reclaimFailed = err != nil
	}
	if err != nil {
		d.failure, d.writtenInARow = err, 0
	}
	return err
}

// usefulBytes is more than a full disk may still accept of a new file.
const usefulBytes = 16 << 10

// eventsWritten allows deletions again once the disk takes events, because an earlier one has made
// room after all. Preambles do not count: a failed one is discarded, and its space is reused.
func (d *directory) eventsWritten(size int) {
	d.writtenInARow += size
	d.reclaimFailed = d.reclaimFailed && d.writtenInARow <= usefulBytes
}

// reclaim deletes the oldest files to make room for size bytes, and reports whether it did. It
// deletes nothing if that cannot make room for a useful file.
func (d *directory) reclaim(size int64) bool {
	const blockBytes = 4 << 10 // the file system allocates whole blocks
	files, total := d.list()
	d.capacity = total
	files = slices.DeleteFunc(files, func(f rotatedFile) bool {
		open := f.path == d.current.path || IsBeingWritten(f.path)
		if open && f.path != d.current.path {
			total -= f.size
		}
		return open
	})
	if total < max(size, MinMaxBytes) {
		return false
	}
	var freed int64
	for _, f := range files {
		if freed < size+blockBytes && d.remove(f.path) {
			freed += f.size
		}
	}
	if freed > 0 && d.capacity < d.budget {
		if time.Since(d.reclaimedAt) >= reclaimEpisode {
			d.log.Warn("the trace disk is full, so old trace files are deleted below the disk budget",
				"dir", d.path, "used_bytes", d.capacity, "max_bytes", d.budget)
		}
		d.reclaimedAt = time.Now()
	}
	return freed > 0
}

// remove deletes a file unless a process is writing it, and reports whether the file is gone.
func (d *directory) remove(path string) bool {
	if path == d.current.path || IsBeingWritten(path) {
		return false
	}
	err := os.Remove(path)
	return err == nil || errors.Is(err, fs.ErrNotExist) // another process was faster
}
