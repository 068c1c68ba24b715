package daemon

import (
	"log/slog"
	"os"
	"sync"
	"time"
)

// rotationCheck is how often a LogFile checks whether its file has been renamed or removed.
const rotationCheck = time.Second

// LogFile appends to a file. When the file is renamed or removed, as logrotate does, it continues
// in a new one. It is safe for concurrent use.
type LogFile struct {
	path   string
	errors *slog.Logger

	mu        sync.Mutex
	file      *os.File
	checkedAt time.Time
	failing   bool // the last write failed, which has been logged
}

// OpenLogFile opens or creates a file. Later failures to write it are logged to errors.
func OpenLogFile(path string, errors *slog.Logger) (*LogFile, error) {
	file, err := openForAppend(path)
	if err != nil {
		return nil, err
	}
	return &LogFile{path: path, errors: errors, file: file, checkedAt: time.Now()}, nil
}

func openForAppend(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
}

// Write appends whole lines.
func (f *LogFile) Write(lines []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checkedAt) >= rotationCheck {
		f.checkedAt = time.Now()
		f.followRotationLocked()
	}
	n, err := f.file.Write(lines)
	if err != nil && !f.failing {
		f.errors.Error("cannot write the log file: lines are lost", "error", err)
	}
	f.failing = err != nil
	return n, err
}

// followRotationLocked reopens the path if it names another file. If that fails, the old file stays
// in use.
func (f *LogFile) followRotationLocked() {
	open, err := f.file.Stat()
	if err != nil {
		return // the file is closed
	}
	if named, err := os.Stat(f.path); err == nil && os.SameFile(open, named) {
		return
	}
	if file, err := openForAppend(f.path); err == nil {
		_ = f.file.Close() // nothing is buffered
		f.file = file
	}
}

// Close closes the file.
func (f *LogFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Close()
}
