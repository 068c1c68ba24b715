//go:build !unix || aix || solaris

package trace

import "os"

// lock does nothing. Windows refuses to delete an open file, and a lock there would block readers.
func lock(*os.File) {}

func isLocked(string) bool { return false }
