package localagent

import "golang.org/x/sys/unix"

func isNetworkFileSystem(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Flags&unix.MNT_LOCAL == 0
}
