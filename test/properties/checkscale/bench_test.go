package checkscale

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

var (
	decisions = flag.Int("scale.decisions", 100_000, "decisions of each workload")
	keys      = flag.Int("scale.keys", 10_000, "keys of each workload")
	perSecond = flag.Int("scale.rate", 20_000, "decisions a second")
	perEntry  = flag.Int("scale.batch", 32, "decisions that arrive together, and share a log entry")
	keepDir   = flag.String("scale.dir", "", "keep and reuse the traces in this `directory`")
)

// maxPeakBytes is the most that a check of ten million decisions on 10,000 keys may take.
const maxPeakBytes = 300e6

// BenchmarkTraceCheck runs "leased trace check" on the trace of each workload: on separate clocks,
// on one clock, and without the client's file. The baseline only reads the files. It fails if a
// check exceeds maxPeakBytes.
func BenchmarkTraceCheck(b *testing.B) {
	leased := filepath.Join(b.TempDir(), "leased")
	build := exec.Command("go", "build", "-o", leased, "github.com/leased-io/leased/cmd/leased")
	if out, err := build.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	for _, w := range workloads(*decisions, *keys, *perSecond, *perEntry) {
		b.Run(w.name, func(b *testing.B) {
			files := traceFiles(b, w)
			b.Run("baseline", func(b *testing.B) { readFiles(b, files) })
			nameClocks(b, files, true)
			b.Run("separate-clocks", func(b *testing.B) { measure(b, leased, twin.Valid, files) })
			nameClocks(b, files, false)
			b.Run("one-clock", func(b *testing.B) { measure(b, leased, twin.Valid, files) })
			b.Run("no-client", func(b *testing.B) { measure(b, leased, twin.Unknown, files[:3]) })
		})
	}
}

// traceFiles returns the files of a workload's three nodes and its client. It generates them,
// unless keepDir has them from an earlier run with the same flags.
func traceFiles(b *testing.B, w workload) []string {
	b.Helper()
	dir := filepath.Join(cmp.Or(*keepDir, b.TempDir()), fmt.Sprintf("%s-%d-%d-%d-%d",
		strings.ReplaceAll(w.name, "/", "-"), w.decisions, w.keys, w.perSecond, w.perEntry))
	if _, err := os.Stat(dir); err != nil {
		partial := dir + ".partial" // an interrupted run must leave nothing to reuse
		if err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o755)); err != nil {
			b.Fatal(err)
		}
		leader, _ := generate(b, w, partial)
		err := copyToFollowers(leader, []string{partial + "/n2.jsonl", partial + "/n3.jsonl"})
		if err == nil {
			err = os.Rename(partial, dir)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	return []string{dir + "/n1.jsonl", dir + "/n2.jsonl", dir + "/n3.jsonl", dir + "/app.jsonl"}
}

func readFiles(b *testing.B, files []string) {
	b.Helper()
	start := time.Now()
	if err := exec.Command("cat", files...).Run(); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(time.Since(start).Seconds(), "s")
}

func measure(b *testing.B, leased string, want twin.Verdict, files []string) {
	b.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(leased, append([]string{"trace", "check", "--output=json"}, files...)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=") // measure the defaults
	start := time.Now()
	peak, runErr := runAndWatch(cmd)
	took := time.Since(start)
	var r twin.Report
	if err := json.Unmarshal(stdout.Bytes(), &r); err != nil || r.Verdict != want {
		b.Fatalf("got %q (%v, %v), want %s\n%s", r.Verdict, runErr, err, want, &stderr)
	}
	state := cmd.ProcessState
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric((state.UserTime() + state.SystemTime()).Seconds(), "CPU-s")
	b.ReportMetric(float64(peak)/1e6, "peak-MB")
	b.ReportMetric(float64(r.Events), "events")
	b.ReportMetric(float64(r.Admissions), "admissions")
	if peak == 0 || peak > maxPeakBytes {
		b.Errorf("got %d bytes, want at most %d", peak, int64(maxPeakBytes))
	}
}

// runAndWatch runs a command and returns its peak resident memory in bytes, or 0 if the system has
// no /proc. The resource usage of a child would include the generator's own peak.
func runAndWatch(cmd *exec.Cmd) (peak int64, err error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // it may have ended
		_, rest, _ := bytes.Cut(status, []byte("VmHWM:"))
		var kib int64
		if _, err := fmt.Sscan(string(rest), &kib); err == nil {
			peak = max(peak, kib<<10)
		}
		select {
		case err := <-done:
			return peak, err
		case <-ticker.C:
		}
	}
}
