//go:build unix && integration

package tutorial

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	write = flag.Bool("tutorial.write", false, "replace output that differs in the pages")
	fresh = flag.Bool("tutorial.fresh", false, "run the whole README in a fresh clone of HEAD")
)

const (
	// pageTimeout turns a hang into a failure. It includes compiling with a cold cache.
	pageTimeout = 5 * time.Minute
	// freshTimeout also allows for "make test".
	freshTimeout = 40 * time.Minute
)

// ports are those that the pages listen on. Other tests use ports from 10000 up.
var ports = []int{7101, 7102, 7103, 7104, 7201, 7202, 7203, 7204, 7301, 7302, 7303, 7304,
	8080, 8081, 8082, 8083, 8090, 8091, 8092}

// prelude makes the scratch directory stand in for a clone: go builds in the repository, where its
// build cache is valid, but writes bin/ to the scratch directory, and "go run PACKAGE" runs there.
// A real clone needs no help.
const prelude = `set -e
[ -e go.mod ] || go() {
  case $1 in
    run) go build -o bin/ "$2" && "bin/${2##*/}" "${@:3}" ;;
    *) command go -C "$REPOSITORY" "${@/#bin\//$PWD/bin/}" ;;
  esac
}
`

func TestTutorials(t *testing.T) {
	pages, err := filepath.Glob(root + "/docs/start/tutorial-*.md")
	if err != nil || len(pages) < 3 {
		t.Fatalf("found the pages %v: %v", pages, err)
	}
	// Download modules now, so that go prints nothing later. The pages share bin/ to link once.
	clone := t.TempDir()
	build := exec.Command("go", "build", "-C", root, "-o", clone+"/bin/", "./cmd/leased")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	linkSources(t, clone)
	for _, path := range pages {
		t.Run(filepath.Base(path), func(t *testing.T) { checkTutorial(t, clone, path, "") })
	}
	t.Run("regions.md", func(t *testing.T) {
		checkTutorial(t, clone, root+"/docs/operations/regions.md", "\n## Try it on one machine\n")
	})
	t.Run("README.md", func(t *testing.T) { checkREADME(t, clone) })
	t.Run("examples", func(t *testing.T) { runSteps(t, clone, []step{{commands: examples}}) })
}

// linkSources adds what the pages read, including the installed SDKs, to the stand-in for a clone.
func linkSources(t *testing.T, clone string) {
	t.Helper()
	for _, dir := range []string{"bin/python", "examples", "sdk", "test"} {
		target, err := filepath.Abs(filepath.Join(root, dir))
		if err == nil {
			err = os.Symlink(target, filepath.Join(clone, dir))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// checkTutorial runs the section of a page that starts with heading, or the whole page if heading
// is empty.
func checkTutorial(t *testing.T, clone, path, heading string) {
	before, page, _ := strings.Cut(readFile(t, path), heading)
	var after string
	if end := strings.Index(page, "\n## "); heading != "" && end >= 0 {
		page, after = page[:end], page[end:]
	}
	steps := parseSteps(t, page)
	if len(steps) == 0 {
		t.Fatal("the page has no commands")
	}
	// The final wait returns only if the page has stopped every process that it started.
	outputs := runSteps(t, clone, append(steps, step{commands: "wait\n"}))
	for i, s := range slices.Backward(steps) {
		switch {
		case s.matches(outputs[i]):
		case *write && s.start > 0:
			page = page[:s.start] + strings.TrimRight(outputs[i], "\n") + "\n" + page[s.end:]
		default:
			t.Errorf("line %d:\n%s\nprinted:\n%s\nbut the page shows (make tutorials WRITE=1):\n%s",
				s.line, s.commands, outputs[i], s.output)
		}
	}
	if *write {
		if err := os.WriteFile(path, []byte(before+heading+page+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// quickStart matches the README's first block, whose two commands have their own CI steps.
var quickStart = regexp.MustCompile(`^go run ./cmd/leased demo +#.*\nmake test +#.*\n$`)

// checkREADME runs the README's blocks in order. The first takes minutes, and runs only with
// -tutorial.fresh.
func checkREADME(t *testing.T, clone string) {
	steps := parseSteps(t, readFile(t, root+"/README.md"))
	switch {
	case *fresh:
		clone = t.TempDir()
		if out, err := exec.Command("git", "clone", root, clone).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	case quickStart.MatchString(steps[0].commands):
		steps = steps[1:]
	default:
		t.Fatalf("the CI steps demo-check and test do not cover this block:\n%s", steps[0].commands)
	}
	outputs := runSteps(t, clone, append(steps, step{commands: "wait\n"}))
	for i, s := range steps {
		if !s.matches(outputs[i]) {
			t.Errorf("line %d:\n%s\nprinted unexpected output:\n%s", s.line, s.commands, outputs[i])
		}
	}
}

// examples runs the example programs and flags that no page runs, against a limit of one request
// per key.
const examples = `go build -o bin/ ./examples/embed ./examples/handler
PATH="$PWD/bin:$PATH"
cd "$(mktemp -d)"
leased serve --bootstrap-expect 1 >node.log 2>&1 &
echo 'budgets: [{name: users, keyed: true, limits: [{metric: requests, amount: 1, per: 1h}]}]' |
  leased budget apply -f - --timeout 30s
handler 127.0.0.1:7101 >handler.log 2>&1 &
until curl -s -H 'Api-Key: ann' 127.0.0.1:8081 >first; do kill -0 $!; sleep 0.1; done
grep hello first
curl -s -H 'Api-Key: ann' 127.0.0.1:8081 | grep '"status":429'
curl -s -H 'Api-Key: new' -H 'X-Forwarded-For: 192.0.2.1' 127.0.0.1:8081 | grep '"status":429'
embed -budget users -key bob -trace embed.jsonl 127.0.0.1:7101 >embed.log 2>&1 &
until grep -s '^1 admitted' embed.log; do kill -0 $!; sleep 0.1; done
kill $(jobs -p)
wait
grep '"kind":"end"' embed.jsonl
`

// runSteps runs steps in one shell, in dir, and returns the output of each.
func runSteps(t *testing.T, dir string, steps []step) (outputs []string) {
	t.Helper()
	requireFreePorts(t)
	scratch := t.TempDir()
	outputPath := func(i int) string { return filepath.Join(scratch, fmt.Sprint("output-", i)) }
	script := prelude
	for i, s := range steps {
		script += fmt.Sprintf("{\n%s} >'%s' 2>&1\n", s.commands, outputPath(i))
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	timeout := pageTimeout
	if *fresh {
		timeout = freshTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.Env, shell.Stderr = dir, environment(t, scratch), os.Stderr
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	failure := shell.Wait()
	// The process group contains only what this shell started. It is usually empty by now.
	_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
	for i := range steps {
		if out, err := os.ReadFile(outputPath(i)); err == nil {
			outputs = append(outputs, string(out))
		}
	}
	if failure == nil {
		return outputs
	}
	logs, _ := filepath.Glob(scratch + "/*/*.log")
	for _, log := range logs {
		t.Logf("%s:\n%s", filepath.Base(log), readFile(t, log))
	}
	if last := len(outputs) - 1; last >= 0 {
		t.Logf("line %d:\n%s\nprinted:\n%s", steps[last].line, steps[last].commands, outputs[last])
	}
	t.Fatalf("the shell failed: %v", failure)
	return nil
}

// environment returns this process's environment without what would change the commands' behavior.
func environment(t *testing.T, scratch string) []string {
	t.Helper()
	repository, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	ignored := regexp.MustCompile(`^(LEASED_|OTEL_|OPENAI_|ANTHROPIC_|BASH_ENV=|CDPATH=)`)
	return append(slices.DeleteFunc(os.Environ(), ignored.MatchString),
		"REPOSITORY="+repository, "TMPDIR="+scratch, "LC_ALL=C", "no_proxy=127.0.0.1",
		"XDG_STATE_HOME="+scratch, "PIP_DISABLE_PIP_VERSION_CHECK=1", "PIP_NO_CACHE_DIR=1")
}

// requireFreePorts keeps the commands from reaching a server that the test did not start.
func requireFreePorts(t *testing.T) {
	t.Helper()
	for _, port := range ports {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			t.Fatalf("the tutorials need port %d; stop the program that uses it: %v", port, err)
		}
	}
}
