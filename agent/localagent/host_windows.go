package localagent

import "strings"

func isNetworkFileSystem(path string) bool { return strings.HasPrefix(path, `\\`) }
