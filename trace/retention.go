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

// rotatedFile is a file of any process that counts against the budget.
type rotatedFile struct {
	path     string
	size     int64
	modified time.Time
}

// list returns the rotated files, oldest first, and their total size. It skips what it cannot read.
func (d *directory) list() (files []rotatedFile, total int64) {
	entries, _ := os.ReadDir(d.path) // creating the next file reports a bad directory
	for _, entry := range entries {
		if !entry.Type().IsRegular() || !rotatedName.MatchString(entry.Name()) {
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

// prune deletes the oldest files until the directory is within its budget.
func (d *directory) prune() {
	files, total := d.list()
	d.capacity = max(d.capacity, total)
	count := len(files)
	for _, f := range files {
		if total <= d.budget && count <= maxFiles {
			return
		}
		if isCopy(f.path) || d.remove(f.path) {
			total, count = total-f.size, count-1
		}
	}
}

// withSpace calls write, which adds size bytes to the directory. If the disk is full, it deletes
// old files and calls write once more.
func (d *directory) withSpace(size int, write func() error) error {
	err := write()
	if isDiskFull(err) && !d.reclaimFailed && d.reclaim(int64(size)) {
		err = write()
		d.reclaimFailed = true
	}
	if err != nil {
		d.failure = err
		return err
	}
	d.reclaimFailed = false
	return nil
}

// reclaim deletes the oldest files to make room for size bytes, and reports whether it did. It
// deletes nothing if that cannot make room for a useful file, which has a checkpoint and events.
func (d *directory) reclaim(size int64) bool {
	const blockBytes = 4 << 10 // the file system allocates whole blocks
	files, total := d.list()
	d.capacity = total
	files = slices.DeleteFunc(files, func(f rotatedFile) bool {
		open := f.path == d.current.path || isLocked(f.path)
		if open && f.path != d.current.path {
			total -= f.size
		}
		return open
	})
	if total < max(2*d.checkpointBytes+size, MinMaxBytes) {
		return false
	}
	var freed int64
	for _, f := range files {
		if freed < size+blockBytes && !isCopy(f.path) && d.remove(f.path) {
			freed += f.size
		}
	}
	return freed > 0
}

// remove deletes a file unless a process is writing it, and reports whether the file is gone.
func (d *directory) remove(path string) bool {
	if path == d.current.path || isLocked(path) {
		return false
	}
	err := os.Remove(path)
	return err == nil || errors.Is(err, fs.ErrNotExist) // another process was faster
}

// isCopy reports whether a user has given the file its name, as in keep-n1-….jsonl.
func isCopy(path string) bool {
	header, err := ReadHeader(path)
	return err == nil && fileName(&header) != filepath.Base(path)
}
