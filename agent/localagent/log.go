package localagent

import (
	"io"
	"os"
)

const (
	// maxLogBytes is the size at which the log is rotated. One older file is kept.
	maxLogBytes = 1 << 20
	// maxErrorBytes bounds the part of the log that the error of a failed start quotes.
	maxErrorBytes = 2 << 10
)

// rotateLog copies and truncates a full log, which stays open as the agent's standard error.
func (d Dir) rotateLog() error {
	if d.logSize() <= maxLogBytes {
		return nil
	}
	// If the disk is full, truncating matters more than the copy.
	_ = os.WriteFile(d.file(logFile+".1"), d.logTail(0, maxLogBytes), 0o600)
	return os.Truncate(d.file(logFile), 0)
}

func (d Dir) logSize() int64 {
	info, err := os.Stat(d.file(logFile))
	if err != nil {
		return 0
	}
	return info.Size()
}

// logTail returns up to limit of the last bytes after offset, as far as they can be read.
func (d Dir) logTail(offset, limit int64) []byte {
	file, err := os.Open(d.file(logFile))
	if err != nil {
		return nil
	}
	defer file.Close()
	tail, _ := io.ReadAll(io.NewSectionReader(file, max(offset, d.logSize()-limit), limit))
	return tail
}
