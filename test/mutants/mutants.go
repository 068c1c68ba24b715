// Package mutants holds deliberate bugs as patches, and builds the module with one of them applied.
// README.md describes the patches and how to run them.
package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

// patchedFile matches the name of a file that a unified diff changes.
var patchedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)`)

// Overlay applies the named patch to copies of the files that it changes, and returns a file for
// go build -overlay. Root is the absolute path of the module, which is not modified. Dir is an
// empty directory for the copies.
func Overlay(ctx context.Context, root, name, dir string) (string, error) {
	patch := filepath.Join(root, "test", "mutants", name+".patch")
	diff, err := os.ReadFile(patch)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for _, match := range patchedFile.FindAllStringSubmatch(string(diff), -1) {
		from, to := filepath.Join(root, match[1]), filepath.Join(dir, match[1])
		if err := copyFile(from, to); err != nil {
			return "", err
		}
		replace[from] = to
	}

	apply := exec.CommandContext(ctx, "git", "apply", patch)
	apply.Dir = dir
	// If git found a repository above dir, it would resolve the patch's paths from there.
	apply.Env = append(os.Environ(), "GIT_DIR="+os.DevNull)
	if out, err := apply.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s.patch does not apply: %w\n%s", name, err, out)
	}

	data, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, data, 0o600)
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o600)
}
