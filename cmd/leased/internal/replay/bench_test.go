package replay

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/trafficlog"
	"github.com/leased-io/leased/test/cputime"
)

const browser = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/133.0.0.0 Safari/537.36"

// logFormats has a typical line of each format, with verbs for the time and the key.
var logFormats = map[string]struct{ header, line, layout string }{
	"nginx": {"", `%[2]s - - [%[1]s] "GET /items/1 HTTP/1.1" 200 512 "-" "` + browser + `"`,
		"02/Jan/2006:15:04:05 -0700"},
	"csv": {"time,ip,method,path,status\n", "%s,%s,GET,/items/1,200", time.RFC3339Nano},
	"caddy": {"", `{"level":"info","ts":"%[1]s","logger":"http.log.access.log0",` +
		`"msg":"handled request","request":{"remote_ip":"%[2]s","remote_port":"50412",` +
		`"proto":"HTTP/1.1","method":"GET","host":"example.com","uri":"/items/1","headers":{` +
		`"User-Agent":["` + browser + `"],"Accept":["*/*"]}},"user_id":"","duration":0.0012,` +
		`"size":512,"status":200,"resp_headers":{"Server":["Caddy"],"Content-Type":["text/html"]}}`,
		time.RFC3339Nano},
	"gateway": {"", `{"time":"%s","level":"INFO","msg":"request","id":"0123456789abcdef",` +
		`"remote_addr":"192.0.2.17:50412","protocol":"HTTP/1.1","method":"POST",` +
		`"path":"/v1/chat/completions","status":200,"response_bytes":5123,"duration_ms":812.345,` +
		`"first_byte_ms":201.5,"attempts":1,"key":"%s","labels":{"team":"search"},"deployment":"a",` +
		`"model":"m","input_tokens":1200,"output_tokens":300,"microdollars":4800,"dollars":0.0048}`,
		time.RFC3339Nano},
}

// BenchmarkReplay replays a log of b.N lines from a file. Its sys-MB is the high-water mark of the
// process, so it includes earlier cases.
func BenchmarkReplay(b *testing.B) {
	for _, keys := range []int{1000, 1_000_000} {
		for _, name := range []string{"nginx/window", "nginx/sliding", "nginx/bucket", "csv/bucket",
			"caddy/bucket", "gateway/bucket"} {
			b.Run(fmt.Sprintf("keys=%d/%s", keys, name), func(b *testing.B) {
				format, kind, _ := strings.Cut(name, "/")
				limits := "{metric: requests, amount: 60, per: 1m, kind: " + kind + "}"
				if format == "gateway" {
					limits += ", {metric: tokens, amount: 90000, per: 1m, kind: " + kind + "}"
				}
				files := parse(b, "[{name: a, keyed: true, limits: ["+limits+"]}]")
				path := writeAccessLog(b, format, keys)
				b.ResetTimer()
				cpu := cputime.Used()
				log, err := trafficlog.Open([]string{path}, nil, trafficlog.Options{})
				if err != nil {
					b.Fatal(err)
				}
				defer log.Close()
				report, err := Run(b.Context(), files, log, Options{IPv6Prefix: 64})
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
func writeAccessLog(b *testing.B, format string, keys int) (path string) {
	path = filepath.Join(b.TempDir(), "access.log")
	file, err := os.Create(path)
	if err != nil {
		b.Fatal(err)
	}
	w, rng, f := bufio.NewWriterSize(file, 1<<20), rand.New(rand.NewPCG(1, 0)), logFormats[format]
	_, _ = w.WriteString(f.header) // Flush returns the error
	for i := range b.N {
		k, at := rng.IntN(keys), time.UnixMilli(1.77e12+int64(i)).UTC()
		_, _ = fmt.Fprintf(w, f.line+"\n", at.Format(f.layout),
			fmt.Sprintf("10.%d.%d.%d", k>>16, k>>8&255, k&255))
	}
	if err := errors.Join(w.Flush(), file.Close()); err != nil {
		b.Fatal(err)
	}
	return path
}
