//go:build unix

package localagent

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"syscall"
)

// makePrivateDir creates a directory with mode 0700, or checks an existing one.
func makePrivateDir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	switch owner, mode := int(info.Sys().(*syscall.Stat_t).Uid), info.Mode().Perm(); {
	case !info.IsDir():
		return fmt.Errorf("%s must be a directory, not a file or a symbolic link", path)
	case owner != os.Geteuid():
		return fmt.Errorf("%s belongs to user %d: it must belong to user %d", path, owner, os.Geteuid())
	case mode&0o022 != 0: // other users may have planted files already
		return fmt.Errorf("%s has mode %04o: it must have mode 0700", path, mode)
	case mode != 0o700:
		return os.Chmod(path, 0o700)
	}
	return nil
}

// shortSocketDir ignores TMPDIR and XDG_RUNTIME_DIR, which differ between a user's processes.
func shortSocketDir() string { return "/tmp/leased-" + strconv.Itoa(os.Geteuid()) }

// needsEscaping reports whether a path cannot be part of a URL in a comma-separated list.
var needsEscaping = regexp.MustCompile(`[^A-Za-z0-9/._+@~-]`).MatchString

// detach separates a command from this process's terminal, process group and inherited pipes.
func detach(cmd *exec.Cmd) {
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
	entries, _ := os.ReadDir("/dev/fd") // the clients close their descriptors themselves
	for _, entry := range entries {
		if fd, err := strconv.Atoi(entry.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
}
