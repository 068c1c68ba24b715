// Package atomicfile replaces a file by writing a temporary file beside it and renaming that.
// Readers, and a process that starts after a crash, find either the old content or the new one.
package atomicfile

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// suffixLength is the number of random characters that keep concurrent writers apart.
const suffixLength = 10

// File is a temporary file that replaces its target on Commit. Its name is ".NAME.RANDOM", in the
// directory of the target NAME.
type File struct {
	*os.File
	target string
}

// WriteFile is like os.WriteFile, but atomic and durable. A symbolic link at path is replaced.
func WriteFile(path string, data []byte, perm fs.FileMode) error {
	f, err := Create(path, perm)
	if err != nil {
		return err
	}
	defer f.Discard()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Commit()
}

// Create opens a temporary file for path, with the permissions perm before the umask. The caller
// must call Discard when it is done.
func Create(path string, perm fs.FileMode) (*File, error) {
	dir, name := filepath.Split(path)
	temporary := dir + "." + name + "." + rand.Text()[:suffixLength]
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		// The temporary name means nothing to a user.
		return nil, &fs.PathError{Op: "write", Path: path, Err: errors.Unwrap(err)}
	}
	return &File{File: f, target: path}, nil
}

// Commit syncs and closes the file, renames it to its target, and syncs the directory.
func (f *File) Commit() error {
	// Windows cannot rename an open file.
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), f.target); err != nil {
		return err
	}
	err := SyncDir(filepath.Dir(f.target))
	// Some network file systems cannot sync a directory, and a drop box cannot be opened.
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// Discard closes and removes the temporary file. After a successful Commit it has no effect.
func (f *File) Discard() {
	_ = f.Close()
	_ = os.Remove(f.Name())
}

// SyncDir makes the creation, renaming and removal of a directory's files durable. It does nothing
// on Windows, which denies the sync of a directory.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
