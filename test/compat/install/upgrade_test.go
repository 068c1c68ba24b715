//go:build integration

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

// removedPackage is imported by raft-boltdb v2.3.1, and is missing from go-metrics v0.7.0.
const removedPackage = "github.com/hashicorp/go-metrics/compat"

// TestUpgradeModule upgrades modules that have the requirements of each earlier release. Go keeps
// the higher of two versions, so a dependency that leased had lowered stayed high in such a module,
// which then no longer compiled. The test downloads the releases' dependencies if they are missing.
func TestUpgradeModule(t *testing.T) {
	releases, err := filepath.Glob("../data/testdata/*/release.mod")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release has a go.mod: %v", err)
	}
	proxy := t.TempDir()
	serve(t, proxy, "v0.0.1")
	// Without "direct", the search for the removed package ends at the proxy.
	upstream := strings.TrimSuffix(command(t, nil, ".", "go", "env", "GOPROXY"), ",direct")
	env := isolated(t, t.TempDir(), "GOPROXY=file://"+proxy+","+moduleCache(t)+","+upstream)
	documented := documentedCommand(t)
	for _, release := range releases {
		name := filepath.Base(filepath.Dir(release))
		t.Run(name+"/client", func(t *testing.T) {
			dir := oldModule(t, release, "client")
			command(t, env, dir, "go", "get", path+"/client@latest")
			command(t, env, dir, "go", "build")
		})
		t.Run(name+"/node", func(t *testing.T) {
			dir := oldModule(t, release, "node")
			out, err := plainUpgrade(env, dir)
			if name != "5ca54ca" && name != "ad3b822" {
				if err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				return
			}
			if err == nil || !strings.Contains(out, removedPackage) {
				t.Errorf("the upgrade guide says that this fails for %s: %v\n%s", removedPackage, err, out)
			}
			// The command repairs the broken module, and upgrades one that is not broken yet.
			for _, dir := range []string{dir, oldModule(t, release, "node")} {
				command(t, env, dir, "go", documented...)
				command(t, env, dir, "go", "build")
			}
		})
	}
}

// plainUpgrade upgrades the package node and builds the module.
func plainUpgrade(env []string, dir string) (output string, err error) {
	for _, args := range [][]string{{"get", path + "/node@latest"}, {"build"}} {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return string(out), err
		}
	}
	return "", nil
}

// documentedCommand returns the arguments of the go command in the upgrade guide.
func documentedCommand(t *testing.T) []string {
	t.Helper()
	guide, err := os.ReadFile(filepath.Join(checkout, "docs/operations/upgrade.md"))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^go (get .*)$`).FindSubmatch(guide)
	if found == nil {
		t.Fatal("the upgrade guide has no go get command")
	}
	return strings.Fields(string(found[1]))
}

// oldModule writes a module that imports one package of leased, and requires what a release did.
func oldModule(t *testing.T, release, pkg string) (dir string) {
	t.Helper()
	data, err := os.ReadFile(release)
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.Parse(release, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := file.AddModuleStmt("example.com/program"); err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	for name, content := range map[string][]byte{
		"go.mod":     modfile.Format(file.Syntax),
		"program.go": []byte(`package program; import _ "` + path + "/" + pkg + `"`),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
