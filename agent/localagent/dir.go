package localagent

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"

	"github.com/gofrs/flock"
)

// StateDirEnv overrides the state directory.
const StateDirEnv = "LEASED_STATE_DIR"

const (
	agentLock, startLock                   = "agent.lock", "start.lock"
	controlSocket, agentSocket, nodeSocket = "control.sock", "agent.sock", "node.sock"
	versionFile, logFile                   = "version", "agent.log"
	readyPrefix                            = "ready-"
	// maxSocketPath is the limit of macOS. Linux and Windows allow 107 bytes.
	maxSocketPath = 103
)

// Dir is the private directory of a local agent.
type Dir struct {
	state        string // the parent of path
	path         string
	socketPrefix string
}

// DefaultStateDir returns the state directory that the environment selects.
func DefaultStateDir(getenv func(string) string) (string, error) {
	if dir := getenv(StateDirEnv); dir != "" {
		if !filepath.IsAbs(dir) { // each working directory would get its own limits
			return "", fmt.Errorf("%s is %q: it must be an absolute path", StateDirEnv, dir)
		}
		return dir, nil
	}
	if dir := getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "leased"), nil
	}
	name, below := "HOME", ".local/state/leased"
	if runtime.GOOS == "windows" {
		name, below = "LOCALAPPDATA", "leased"
	}
	if dir := getenv(name); filepath.IsAbs(dir) {
		return filepath.Join(dir, below), nil
	}
	return "", fmt.Errorf("%s is %q: set it or %s to an absolute path",
		name, getenv(name), StateDirEnv)
}

// OpenDir creates the agent's directory in a state directory, and checks that it is private.
func OpenDir(state string) (d Dir, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot use the state directory (%s selects another): %w", StateDirEnv, err)
		}
	}()
	if state, err = filepath.Abs(state); err != nil {
		return d, err
	}
	if err := os.MkdirAll(state, 0o700); err != nil {
		return d, err
	}
	if d.state, err = filepath.EvalSymlinks(state); err != nil {
		return d, err
	}
	d.path = filepath.Join(d.state, "local")
	// Only a shared directory depends on the host name, which changes on laptops and in containers.
	shared := isNetworkFileSystem(d.state)
	if shared {
		host, err := os.Hostname()
		if err != nil {
			return d, err
		}
		d.path += "-" + url.PathEscape(host)
	}
	if err := makePrivateDir(d.path); err != nil {
		return d, err
	}
	d.socketPrefix = d.path + string(filepath.Separator)
	if shared || len(d.socket(controlSocket)) > maxSocketPath || needsEscaping(d.path) {
		sum := sha256.Sum256([]byte(d.path))
		d.socketPrefix = filepath.Join(shortSocketDir(), fmt.Sprintf("%x-", sum[:8]))
		return d, makePrivateDir(shortSocketDir())
	}
	return d, nil
}

func (d Dir) file(name string) string   { return filepath.Join(d.path, name) }
func (d Dir) socket(name string) string { return d.socketPrefix + name }

// socketURL returns a socket's address for the clients and for gRPC.
func (d Dir) socketURL(name string) string {
	if runtime.GOOS == "windows" {
		return "passthrough:///unix:" + d.socket(name) // a unix:// URL cannot have a drive letter
	}
	return "unix://" + d.socket(name)
}

// hasAgent reports whether an agent process is alive, even if it is starting or stopping.
func (d Dir) hasAgent() (bool, error) {
	lock := flock.New(d.file(agentLock))
	free, err := lock.TryRLock()
	return !free, errors.Join(err, lock.Close())
}
