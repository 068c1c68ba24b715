//go:build linux && !race

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/accessfile"
)

const (
	// wrongFileMemory is what refusing a wrong file may take, in KiB, of the process as a whole. What
	// it may reserve is more by what Go takes at once.
	wrongFileMemory = 200 << 10
	wrongFileData   = wrongFileMemory + 64<<10
	// wrongFileTime is processor time, the least of wrongFileTries: the same work takes more while
	// others use the processor's caches.
	wrongFileTime  = 2 * time.Second
	wrongFileTries = 3
)

// asLeased makes the tests' binary the command itself.
const asLeased = "LEASED_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asLeased) != "" {
		main()
	}
	os.Exit(m.Run())
}

// TestWrongFiles: a wrong file of any size is refused within two seconds and 200 MB, which a limit
// of the process enforces. Some once took gigabytes before the first error was found.
func TestWrongFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, size int, begin, text, end string) string {
		file := filepath.Join(dir, name)
		if err := writeRepeated(file, size, begin, text, end); err != nil {
			t.Fatal(err)
		}
		return file
	}
	huge := filepath.Join(dir, "huge")
	if err := errors.Join(os.WriteFile(huge, nil, 0o600), os.Truncate(huge, 4<<30)); err != nil {
		t.Fatal(err)
	}
	other := write("other", admin.MaxBackupSize, `{"a": [`, `{"b": [1, 2]}, `, "0]}")
	for _, line := range []string{
		"budget apply -f", "access apply -f", "cluster restore", "trace check", "demo --input",
	} {
		refusedWithin(t, line, huge)
		refusedWithin(t, line, other)
	}

	const aBudget = `{name: a, limits: [{metric: m, amount: 1, per: 1m}]}`
	for name, part := range map[string][3]string{
		"dashes":           {"budgets:\n  ", "- ", "x\n"},
		"dashes in a list": {"budgets:\n- [", "- ", "x]\n"},
		"one budget":       {"budgets:\n- {", "a: b, ", "a: b}\n"},
		"empty budgets":    {"budgets: [", "{},", "]\n"},
		"empty lines":      {"budgets:\n", "-\n", ""},
		"quotes":           {"budgets:\n- [", `""`, "]\n"},
		"tags":             {"budgets:\n- [", `! `, "]\n"},
		"aliases":          {"budgets:\n- [", `*a `, "]\n"},
		"commas":           {"budgets: [", ",", "]\n"},
		"documents":        {"budgets:\n", "---\n", ""},
		"keys":             {"budgets:\n", "? a\n", ""},
		"comments":         {"budgets:\n", "#\n", ""},
		"a text":           {`budgets: "`, "x", ""},
		"one twice":        {"budgets:\n", "- " + aBudget + "\n", ""},
		"one twice, JSON":  {"budgets:\n  [", aBudget + ",\n", "]"},
		"joined":           {"budgets: [", "{name:a, limits: [{metric: m, amount:1, per:1m}]},", "]"},
	} {
		for _, size := range []int{budget.MaxFileBytes, budget.MaxFileBytes / 8} {
			refusedWithin(t, "budget apply -f", write(name, size, part[0], part[1], part[2]))
		}
	}

	for name, part := range map[string][3]string{
		"dashes of clients": {"clients:\n  ", "- ", "x\n"},
		"one client":        {"clients:\n- {", "a: b, ", "a: b}\n"},
		"scopes":            {"clients:\n- {name: a, read: [", "a,", "a]}\n"},
		"empty clients":     {"clients: [", "{},", "]\n"},
		"one client again":  {"clients:\n", "- {name: a}\n", ""},
	} {
		refusedWithin(t, "access apply -f", write(name, accessfile.MaxBytes, part[0], part[1], part[2]))
	}

	const form = `{"form": "leased backup", "version": 1, `
	for name, part := range map[string][3]string{
		"nested":         {form + `"budgets": `, "[", ""},
		"no budgets":     {form + `"budgets": [`, "{},", "{}]}"},
		"no limits":      {form + `"budgets": [{"name": "a", "limits": [`, "{},", "{}]}]}"},
		"nothing gone":   {form + `"removed": [`, "{},", "{}]}"},
		"numbers":        {form + `"budgets": [`, "1,", "1]}"},
		"fields":         {form, `"a": 1,`, `"a": 1}`},
		"a field again":  {form, `"last": {},`, `"last": {}}`},
		"a long text":    {form + `"digest": "`, "x", `"}`},
		"a long escape":  {form + `"digest": "`, `\n`, `"}`},
		"a long number":  {form + `"applied_index": `, "1", "}"},
		"blanks":         {form, " ", `"digest": "x"}`},
		"one budget":     {form + `"budgets": [`, `{"name": "a", "limits": [{"metric": "m"}]},`, "{}]}"},
		"budget unended": {form + `"budgets": [`, `{"name": "a", "limits": [{"metric": "m"}]},`, ""},
	} {
		refusedWithin(t, "cluster restore", write(name, admin.MaxBackupSize, part[0], part[1], part[2]))
	}
}

// writeRepeated writes a file that repeats text between a begin and an end, up to a size. It holds
// little of it: a process begins with the peak of the memory of the one that starts it.
func writeRepeated(name string, size int, begin, text, end string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	out := bufio.NewWriter(f)
	_, _ = out.WriteString(begin)
	for range (size - len(begin) - len(end)) / len(text) {
		_, _ = out.WriteString(text)
	}
	_, _ = out.WriteString(end)
	return out.Flush() // has the first error of all
}

// refusedWithin fails the test unless a command refuses a file within the bounds.
func refusedWithin(t *testing.T, line, file string) {
	t.Helper()
	for try := range wrongFileTries {
		if refuse(t, line, file, try == wrongFileTries-1) <= wrongFileTime {
			return
		}
	}
}

// refuse returns the processor time that a command takes to refuse a file. It fails the test if
// anything else is beyond its bound and, if it is the last try, the time.
func refuse(t *testing.T, line, file string, last bool) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	args := append([]string{"-c", fmt.Sprintf(`ulimit -s 1024 && ulimit -d %d && exec "$0" "$@"`,
		wrongFileData),
		os.Args[0]}, append(strings.Fields(line), file)...)
	cmd := exec.CommandContext(ctx, "sh", args...)
	cmd.Env = append(os.Environ(), asLeased+"=1", endpointsEnv+"="+closedPort(t))
	out, _ := cmd.CombinedOutput()
	took := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	usage, _ := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	var own syscall.Rusage // a process begins with the peak of the one that starts it
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &own); err != nil {
		t.Fatal(err)
	}
	if code := cmd.ProcessState.ExitCode(); code != int(exitUsage) || len(out) > 3000 ||
		last && took > wrongFileTime || usage.Maxrss > max(wrongFileMemory, own.Maxrss) {
		t.Errorf("%s %s: exit code %d after %s and %d KiB: %.500s", line, filepath.Base(file), code, took,
			usage.Maxrss, out)
	}
	return took
}
