package replay

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/cputime"
	"github.com/leased-io/leased/internal/trafficlog"
)

// BenchmarkReplay replays an nginx log of b.N lines from a file. Its sys-MB is the high-water mark
// of the process, so it includes earlier cases.
func BenchmarkReplay(b *testing.B) {
	for _, keys := range []int{1000, 1_000_000} {
		for _, kind := range []string{"window", "bucket", "sliding"} {
			b.Run(fmt.Sprintf("keys=%d/%s", keys, kind), func(b *testing.B) {
				files := parse(b, "[{name: a, keyed: true, limits: [{metric: requests, amount: 60, "+
					"per: 1m, kind: "+kind+"}]}]")
				path := writeAccessLog(b, keys)
				b.ResetTimer()
				cpu := cputime.Used()
				log, err := trafficlog.Open([]string{path}, nil, trafficlog.Options{})
				if err != nil {
					b.Fatal(err)
				}
				defer log.Close()
				report, err := Run(b.Context(), files, log, Options{})
				if err != nil || report.Budgets[0].Requests != int64(b.N) {
					b.Fatalf("got %+v, %v", report, err)
				}
				var memory runtime.MemStats
				runtime.ReadMemStats(&memory)
				b.ReportMetric(b.Elapsed().Seconds(), "total-s")
				b.ReportMetric(float64(cputime.Used()-cpu)/float64(b.N), "cpu-ns/line")
				b.ReportMetric(float64(memory.Sys)/1e6, "sys-MB")
			})
		}
	}
}

// writeAccessLog writes 1,000 requests a second from uniformly random addresses.
func writeAccessLog(b *testing.B, keys int) (path string) {
	path = filepath.Join(b.TempDir(), "access.log")
	file, err := os.Create(path)
	if err != nil {
		b.Fatal(err)
	}
	w, rng, stamp := bufio.NewWriterSize(file, 1<<20), rand.New(rand.NewPCG(1, 0)), ""
	for i := range b.N {
		if i%1000 == 0 {
			stamp = time.Unix(1.77e9+int64(i/1000), 0).UTC().Format("02/Jan/2006:15:04:05 -0700")
		}
		k := rng.IntN(keys)
		_, _ = fmt.Fprintf(w, `10.%d.%d.%d - - [%s] "GET /items/1 HTTP/1.1" 200 512 "-" "Mozilla/5.0"`+
			"\n", k>>16, k>>8&255, k&255, stamp) // Flush returns the error
	}
	if err := errors.Join(w.Flush(), file.Close()); err != nil {
		b.Fatal(err)
	}
	return path
}
