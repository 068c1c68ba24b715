package localagent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// makePrivateDir creates a directory, makes the user its owner, and denies access to all others.
func makePrivateDir(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	descriptor, err := windows.SecurityDescriptorFromString(
		fmt.Sprintf("D:P(A;OICI;FA;;;%s)", user.User.Sid))
	if err != nil {
		return err
	}
	acl, _, err := descriptor.DACL()
	if err != nil {
		return err
	}
	return windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT,
		windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION|
			windows.PROTECTED_DACL_SECURITY_INFORMATION, user.User.Sid, nil, acl, nil)
}

func shortSocketDir() string { return filepath.Join(os.TempDir(), "leased") }

// needsEscaping reports whether a path cannot be part of a gRPC target in a comma-separated list.
func needsEscaping(path string) bool { return strings.ContainsAny(path, "#%,") }

// detach separates a command from this process's console and process group.
func detach(cmd *exec.Cmd) {
	cmd.Dir = filepath.VolumeName(cmd.Path) + `\`
	cmd.SysProcAttr = &syscall.SysProcAttr{
		CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}
