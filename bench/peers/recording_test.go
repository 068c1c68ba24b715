package peers

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// BenchmarkRecording measures what a trace costs: three node processes and a client that all
// record, beside the same without recording.
func BenchmarkRecording(b *testing.B) {
	l := allSystems(b)
	b.Run("direct", func(b *testing.B) {
		l.compareRecording(b, perUserBudget(budget.KindWindow, userPer), perUserCallers, newUsers)
	})
	b.Run("leased", func(b *testing.B) {
		policy := budget.Budget{Name: "api",
			Limits: []budget.Limit{{Metric: "requests", Amount: budget.MaxAmount, Per: userPer}}}
		l.compareRecording(b, policy, strictCallers, workload{key: func(int64) string { return "" }})
	})
}

func (l launcher) compareRecording(b *testing.B, policy budget.Budget, callers int, w workload) {
	// A directory for each process keeps the files within the default disk budget, so that their
	// sizes are the bytes written.
	nodeDirs, clientDir := b.TempDir(), b.TempDir()
	recording := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess,
		Nodes: leasedNodes, Command: func(id string) []string {
			return []string{l.binary, "serve", "--log-store", leasedWAL,
				"--trace-dir", filepath.Join(nodeDirs, id)}
		}})
	recording.Put(policy)
	open := func(name string, c *client.Client) system {
		decide, err := openLeased(b.Context(), c, policy)
		if err != nil {
			b.Fatal(err)
		}
		return system{name, decide}
	}
	recorder := recording.Client(client.WithTraceDir(clientDir))
	decisions := compareThroughput(b, []system{
		open("off", l.cluster(b, leasedWAL, policy).Client()), open("on", recorder)}, callers, w)[1]
	if err := recorder.Close(b.Context()); err != nil {
		b.Fatal(err)
	}
	dirs, _ := filepath.Glob(filepath.Join(nodeDirs, "*"))
	b.ReportMetric(traceBytes(b, dirs...)/leasedNodes/float64(decisions), "node-B/decision")
	b.ReportMetric(traceBytes(b, clientDir)/float64(decisions), "client-B/decision")
}

// traceBytes returns the size of the traces in dirs. It fails the benchmark if a file was deleted
// or events were lost, because recording would then look cheaper than it is.
func traceBytes(b *testing.B, dirs ...string) (total float64) {
	for _, dir := range dirs {
		files, err := trace.Files(dir)
		if err != nil {
			b.Fatal(err)
		}
		for _, file := range files {
			info, err := os.Stat(file)
			if err != nil {
				b.Fatal(err)
			}
			total += float64(info.Size())
		}
		r, err := trace.OpenStream(files)
		if err != nil {
			b.Fatal(err)
		}
		var e trace.Event
		for err == nil && e.Kind != trace.KindGap {
			err = r.Read(&e)
		}
		if !errors.Is(err, io.EOF) || r.Header().Segment != 1 {
			b.Fatalf("%s:%d: the trace is not whole: %v", r.Name(), r.Line(), err)
		}
		_ = r.Close() // it was only read
	}
	return total
}
