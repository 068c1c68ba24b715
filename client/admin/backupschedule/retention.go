package backupschedule

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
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

// store writes a backup, and leaves no file that failed verification: it would count as a backup
// after a restart. An intact backup from the same second has the same name, and stays.
func (s *Schedule) store(next file, write WriteFunc) error {
	path := s.path(next)
	before, statErr := os.Stat(path)
	err := s.cfg.Store(path, write)
	if err == nil {
		return nil
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = fmt.Errorf("%w: the volume must hold %d backups, which is one more than --keep: enlarge "+
			"it, delete other files, or lower --keep", err, s.cfg.Keep+1)
	}
	if after, _ := os.Stat(path); statErr == nil && os.SameFile(before, after) {
		return err
	}
	return errors.Join(err, removeIfExists(path))
}
