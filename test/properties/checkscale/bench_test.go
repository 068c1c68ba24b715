package checkscale

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

var (
	decisions = flag.Int("scale.decisions", 100_000, "decisions of each workload")
	keys      = flag.Int("scale.keys", 10_000, "keys of each workload")
	perSecond = flag.Int("scale.rate", 20_000, "decisions a second")
	perEntry  = flag.Int("scale.batch", 32, "decisions that arrive together, and share a log entry")
)

// The most that a check of ten million decisions on 10,000 keys may take.
const (
	maxPeakBytes = 500e6
	maxDuration  = 2 * time.Minute
)

// BenchmarkTraceCheck runs "leased trace check" on the trace of each workload: on one clock,
// without the client's file, and on separate clocks. It fails if a check exceeds
// maxPeakBytes or maxDuration.
func BenchmarkTraceCheck(b *testing.B) {
	leased := filepath.Join(b.TempDir(), "leased")
	build := exec.Command("go", "build", "-o", leased, "github.com/leased-io/leased/cmd/leased")
	if out, err := build.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	for _, w := range workloads(*decisions, *keys, *perSecond, *perEntry) {
		b.Run(w.name, func(b *testing.B) {
			dir := b.TempDir()
			node, client := generate(b, w, dir)
			files := []string{node, dir + "/n2.jsonl", dir + "/n3.jsonl", client}
			if err := copyToFollowers(node, files[1:3]); err != nil {
				b.Fatal(err)
			}
			b.Run("one-clock", func(b *testing.B) { measure(b, leased, twin.Valid, files) })
			b.Run("no-client", func(b *testing.B) { measure(b, leased, twin.Unknown, files[:3]) })
			separateClocks(b, files)
			b.Run("separate-clocks", func(b *testing.B) { measure(b, leased, twin.Valid, files) })
		})
	}
}

func measure(b *testing.B, leased string, want twin.Verdict, files []string) {
	b.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(leased, append([]string{"trace", "check", "--output=json"}, files...)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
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
	if peak == 0 || peak > maxPeakBytes || took > maxDuration {
		b.Errorf("got %d bytes and %s (%s of CPU time), want at most %d and %s", peak, took,
			state.UserTime()+state.SystemTime(), int64(maxPeakBytes), maxDuration)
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
