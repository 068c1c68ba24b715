//go:build !unix || aix || solaris

package filelock

import "os"

// Lock does nothing. Windows refuses to delete an open file, and a lock there would block readers.
func Lock(*os.File) {}

// IsLocked returns false, because Lock takes no lock.
func IsLocked(string) bool { return false }
