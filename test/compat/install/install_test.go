//go:build integration

// Package install builds the module where nobody has a checkout of it: from a module proxy, and
// from a git URL.
package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	// What the tests keep of their results goes by these: they build them.
	_ "github.com/leased-io/leased/client"
	_ "github.com/leased-io/leased/node"
)

const (
	path     = "github.com/leased-io/leased"
	checkout = "../../.."
	// version is the same in all tests, so that they share the compiled packages.
	version = "v0.0.1"
)

// TestModuleZip: a module proxy can serve the module, and nothing in it is replaced, since others
// do not see that.
func TestModuleZip(t *testing.T) {
	serve(t)
	file, err := os.ReadFile(filepath.Join(checkout, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(file, []byte("\nreplace")) || bytes.Contains(file, []byte("\nexclude")) {
		t.Error("go.mod replaces or excludes modules")
	}
}

// TestEmbedding: a program that embeds the client needs no other modules than these. A release
// that adds one makes everybody who embeds the client review it.
func TestEmbedding(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./client")
	list.Dir = checkout
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	modules := strings.Fields(string(out))
	slices.Sort(modules)
	want := []string{
		path,
		"github.com/klauspost/compress",                             // of compressed traces
		"golang.org/x/net", "golang.org/x/sys", "golang.org/x/text", // of gRPC
		"google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc",
		"google.golang.org/protobuf",
	}
	slices.Sort(want)
	if got := slices.Compact(modules); !slices.Equal(got, want) {
		t.Errorf("the client needs %v, want %v", got, want)
	}
}

// TestInstall does what a user does who has no checkout: go install of the command, and go get of
// the client in a module of his own. All other modules come from this machine's module cache, and
// nothing from the network: one that is not there fails the test.
func TestInstall(t *testing.T) {
	proxy, repository := serve(t), t.TempDir()
	cached := moduleCache(t)
	commit := command(t, nil, checkout, "git", "rev-parse", "HEAD")
	command(t, nil, checkout, "git", "clone", "--quiet", "--bare", "--shared", ".", repository)
	command(t, nil, repository, "git", "update-ref", "refs/tags/"+version, commit)
	for name, source := range map[string][]string{
		"module proxy": {"GOPROXY=file://" + proxy + "," + cached + ",off"},
		"git URL": {
			"GOPROXY=" + cached + ",off", "GONOPROXY=" + path,
			"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1", "GIT_CONFIG_VALUE_0=https://" + path,
			"GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf",
		},
	} {
		t.Run(name, func(t *testing.T) {
			work := t.TempDir()
			env := append(withoutLeased(t, source...), "GOBIN="+work)
			command(t, env, work, "go", "install", path+"/cmd/leased@"+version)
			got := command(t, env, work, "./leased", "version")
			if !strings.HasPrefix(got, "leased "+version) {
				t.Errorf("the command says %q", got)
			}
			if err := os.WriteFile(filepath.Join(work, "main.go"), program(t), 0o666); err != nil {
				t.Fatal(err)
			}
			command(t, env, work, "go", "mod", "init", "example.com/program")
			command(t, env, work, "go", "get", path+"/client@"+version)
			command(t, env, work, "go", "build", "-o", "program")
			command(t, env, work, "./program")
		})
	}
}

// program is the README's example as a whole program. It finds nobody to talk to.
func program(t *testing.T) []byte {
	t.Helper()
	readme, err := os.ReadFile(filepath.Join(checkout, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(readme), "```go\n")
	example, _, found := strings.Cut(example, "```")
	if !found {
		t.Fatal("the README has no example in Go")
	}
	return []byte(`package main

import (
	"context"
	"fmt"

	"` + path + `/client"
)

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if spend(ctx) == nil {
		panic("admitted by nobody")
	}
}

func spend(ctx context.Context) error {
` + example + `}
`)
}

// command runs a program and returns what it prints.
func command(t *testing.T, env []string, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	if strings.HasPrefix(name, "./") {
		cmd.Path = filepath.Join(dir, name)
	}
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &problems)
	}
	return strings.TrimSpace(string(out))
}
