//go:build !linux && !darwin && !windows

package localagent

func isNetworkFileSystem(string) bool { return false }
