//go:build !linux

package doctor

// clockSynced and freeSpace are implemented only on Linux.
func clockSynced() (synced, known bool) { return false, false }

func freeSpace(string) (bytes uint64, known bool) { return 0, false }
