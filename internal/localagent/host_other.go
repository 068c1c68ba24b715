//go:build !linux && !darwin

package localagent

import (
	"strings"
	"time"
)

func isNetworkFileSystem(path string) bool { return strings.HasPrefix(path, `\\`) }

var processStart = time.Now()

func uptime() time.Duration { return time.Since(processStart) }
