package doctor

import "golang.org/x/sys/unix"

// clockSynced reports whether the kernel considers the wall clock synchronized. known is false if
// the query fails.
func clockSynced() (synced, known bool) {
	var t unix.Timex // the zero value only reads
	state, err := unix.Adjtimex(&t)
	return state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0, err == nil
}

// freeSpace returns how many bytes this user may still write in a directory.
func freeSpace(dir string) (bytes uint64, known bool) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), err == nil
}
