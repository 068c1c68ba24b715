//go:build !unix || aix || solaris

package trace

import "os"

// lockFile does nothing. Windows refuses to delete an open file, and a lock there would block readers.
func lockFile(*os.File) {}

// IsBeingWritten returns false, because lockFile takes no lock.
func IsBeingWritten(string) bool { return false }
