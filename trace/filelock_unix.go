//go:build unix && !aix && !solaris

package trace

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// lockFile marks f as being written until it is closed. The lock is advisory, so readers ignore it.
func lockFile(f *os.File) {
	// A file system without locks can still hold a trace.
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
}

// IsBeingWritten reports whether a process may be writing a trace file.
func IsBeingWritten(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = f.Close() }() // nothing was written
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	return errors.Is(err, syscall.EWOULDBLOCK)
}
