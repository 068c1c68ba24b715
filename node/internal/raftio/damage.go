package raftio

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"
)

// ClusterRemedy says what to do about a damaged data directory of a member of a cluster.
const ClusterRemedy = "If a majority of the nodes is healthy, remove this member with `leased " +
	"cluster remove`, move its whole data directory aside, and start it again on an empty one to " +
	"rejoin. Otherwise run `leased cluster recover --data-dir DIR` on another node's intact " +
	"directory, or restore a backup"

// DamageError reports that a file of a data directory is missing or corrupt.
type DamageError struct {
	Path    string
	Missing bool
	Err     error // what shows the damage
	// Remedy says what to do. Empty: what applies to a member of a cluster.
	Remedy string
}

// Error names the file, the damage and the remedy.
func (e *DamageError) Error() string {
	state := "damaged"
	if e.Missing {
		state = "missing"
	}
	return fmt.Sprintf("%s is %s: %v. %s", e.Path, state, e.Err, cmp.Or(e.Remedy, ClusterRemedy))
}

// Unwrap returns what shows the damage.
func (e *DamageError) Unwrap() error { return e.Err }

// damaged attributes an error to the file at path. It returns err itself if that is nil, already a
// DamageError, or caused by the environment, such as permissions or a full disk: the remedy for
// damage would then destroy intact data.
func damaged(path string, err error) error {
	if _, is := errors.AsType[*DamageError](err); is || err == nil {
		return err
	}
	errno, is := errors.AsType[syscall.Errno](err)
	if is && errno != syscall.EIO && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return &DamageError{Path: path, Err: err}
}

// missing reports that the file at path should exist.
func missing(path, evidence string) error {
	return &DamageError{Path: path, Missing: true, Err: errors.New(evidence)}
}

// errStorePanic is returned by catchPanic.
var errStorePanic = errors.New("its contents cannot be read")

// catchPanic calls a store, and returns a panic or a memory fault as an error. bbolt panics on a
// corrupt page, and its memory map faults beyond the end of a truncated file.
func catchPanic(call func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch problem := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			err = fmt.Errorf("%w: the file is truncated, or the disk fails", errStorePanic)
		default:
			err = fmt.Errorf("%w: %v", errStorePanic, problem)
		}
	}()
	return call()
}

// haltingLog is the log that hashicorp/raft sees. Raft handles a failed read everywhere but in
// processLogs, where it panics, and its main loop cannot be given a recover. So haltingLog ends
// that goroutine instead, which applies nothing further. Stores has reported the damage by then,
// and the node is stopping. The other callers must get the error: a replication goroutine that
// ended this way would block Shutdown.
type haltingLog struct{ raft.LogStore }

var _ raft.MonotonicLogStore = haltingLog{}

// GetLog reads an entry.
func (l haltingLog) GetLog(index uint64, into *raft.Log) error {
	err := l.LogStore.GetLog(index, into)
	if _, is := errors.AsType[*DamageError](err); is && calledByProcessLogs() {
		runtime.Goexit()
	}
	return err
}

// IsMonotonic reports whether the log must have no gaps.
func (l haltingLog) IsMonotonic() bool { return isMonotonic(l.LogStore) }

func calledByProcessLogs() bool {
	var callers [8]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); strings.HasSuffix(frame.Function, "raft.(*Raft).processLogs") {
			return true
		}
	}
	return false
}
