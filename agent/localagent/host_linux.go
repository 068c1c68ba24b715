package localagent

import "golang.org/x/sys/unix"

// The types of cluster file systems that package unix does not define.
const lustreMagic, gpfsMagic, beegfsMagic = 0x0bd00bd0, 0x47504653, 0x19830326

func isNetworkFileSystem(path string) bool {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) != nil {
		return false
	}
	switch uint32(fs.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC,
		unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC, unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC,
		lustreMagic, gpfsMagic, beegfsMagic:
		return true
	}
	return false
}
