package backupschedule

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

const (
	// maxFreedRatio bounds the bytes deleted for one backup, as a multiple of its size. If that makes
	// no room, another writer is consuming the space.
	maxFreedRatio = 2
	// fullMarker is an empty file, so that the bound also holds across retries and runs with --once.
	fullMarker = ".leased-volume-full"
	// fullPause is how long fullMarker prevents deletions. The other writer may stop by then.
	fullPause = 6 * time.Hour
)

// deletable returns the temporary files, and the earlier backups of next's cluster, newest first.
// It omits backups with a later time: if the clock has gone back, they may be the most valuable
// ones, and they must not take the place of new backups.
func (s *Schedule) deletable(next file) (temporary, backups []file, err error) {
	files, err := list(s.cfg.Dir)
	for _, f := range files {
		switch {
		case f.temporary:
			temporary = append(temporary, f)
		case f.cluster == next.cluster && !f.taken.After(next.taken):
			backups = append(backups, f)
		}
	}
	return temporary, backups, err
}

func (s *Schedule) path(f file) string { return filepath.Join(s.cfg.Dir, f.name) }

// newestIntactFirst moves the newest intact backup to the front, and the damaged ones before it to
// the end. Backups are deleted from the end, and the first one never is.
func (s *Schedule) newestIntactFirst(backups []file) []file {
	i := max(0, slices.IndexFunc(backups, func(f file) bool { return s.cfg.Check(s.path(f)) == nil }))
	return slices.Concat(backups[i:], backups[:i])
}

// prune deletes abandoned temporary files, and the backups of next's cluster beyond Config.Keep.
func (s *Schedule) prune(next file) error {
	temporary, backups, err := s.deletable(next)
	surplus := slices.DeleteFunc(temporary, func(f file) bool {
		return next.taken.Sub(f.taken) < abandonedAfter
	})
	if len(backups) > s.cfg.Keep {
		surplus = append(surplus, s.newestIntactFirst(backups)[s.cfg.Keep:]...)
	}
	for _, f := range surplus {
		err = errors.Join(err, removeIfExists(s.path(f)))
	}
	return err
}

// store writes a backup. While the volume is full, it deletes the cluster's oldest backup and tries
// again, but never deletes the newest intact one. Once it has freed maxFreedRatio times the new
// backup's size in vain, it creates fullMarker, and deletes nothing more for fullPause.
func (s *Schedule) store(next file, write WriteFunc) (err error) {
	marker := filepath.Join(s.cfg.Dir, fullMarker)
	defer func() {
		if err == nil {
			_ = os.Remove(marker) // it seldom exists, and the next backup tries again
		}
	}()
	if err = s.storeOnce(next, write); !isVolumeFull(err) {
		return err
	}
	_, backups, listErr := s.deletable(next)
	if info, missing := os.Stat(marker); missing == nil &&
		next.taken.Sub(info.ModTime()).Abs() < fullPause {
		backups = nil
	}
	backups = s.newestIntactFirst(backups)
	var size byteCounter
	_ = write(&size) // Store reports its errors
	var freed int64
	for _, f := range slices.Backward(backups[min(1, len(backups)):]) {
		if freed >= maxFreedRatio*int64(size) {
			err = errors.Join(err, os.WriteFile(marker, nil, 0o600),
				os.Chtimes(marker, next.taken, next.taken))
			break
		}
		if info, statErr := os.Stat(s.path(f)); statErr == nil {
			freed += info.Size()
		}
		if removeErr := removeIfExists(s.path(f)); removeErr != nil {
			return errors.Join(err, removeErr)
		}
		s.cfg.Logger.Warn("deleted a file because the backup volume is full: enlarge the volume, "+
			"or lower --keep", "file", s.path(f), "keep", s.cfg.Keep)
		if err = s.storeOnce(next, write); !isVolumeFull(err) {
			return err
		}
	}
	return errors.Join(listErr, fmt.Errorf("%w: the scheduler deletes no more backups for now: "+
		"enlarge the volume, delete other files, or lower --keep", err))
}

// storeOnce writes a backup, and leaves no file that failed verification: it would count as a
// backup after a restart. An intact backup from the same second has the same name, and stays.
func (s *Schedule) storeOnce(next file, write WriteFunc) error {
	path := s.path(next)
	before, statErr := os.Stat(path)
	err := s.cfg.Store(path, write)
	if err == nil {
		return nil
	}
	if after, _ := os.Stat(path); statErr == nil && os.SameFile(before, after) {
		return err
	}
	return errors.Join(err, removeIfExists(path))
}

// byteCounter is a writer that only counts bytes.
type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

func isVolumeFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
