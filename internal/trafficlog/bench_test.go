package trafficlog

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
	"time"
)

const browser = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/133.0.0.0 Safari/537.36"

// workloads have typical lines, in which @ stands for the time.
var workloads = []struct{ name, header, line, layout, key, cost string }{
	{"combined", "", `192.0.2.17 - - [@] "GET /api/v1/items?page=2 HTTP/1.1" 200 5123 ` +
		`"https://example.com/" "` + browser + `"`, "02/Jan/2006:15:04:05 -0700", "ip", "bytes"},
	{"csv", "time,ip,method,path,status,bytes\n", `@,192.0.2.17,GET,"/api/v1/items",200,5123`,
		time.RFC3339Nano, "ip", "bytes"},
	{"json", "", `{"time":"@","remote_addr":"192.0.2.17","method":"GET","uri":"/api/v1/items",` +
		`"status":200,"bytes":5123,"user_agent":"` + browser + `"}`, time.RFC3339Nano, "ip", "bytes"},
	{"gateway", "", `{"time":"@","level":"INFO","msg":"request","id":"0123456789abcdef",` +
		`"remote_addr":"192.0.2.17:50412","protocol":"HTTP/1.1","method":"POST",` +
		`"path":"/v1/chat/completions","status":200,"response_bytes":5123,"duration_ms":812.345,` +
		`"first_byte_ms":201.5,"attempts":1,"key":"ci","labels":{"team":"search"},"deployment":"a",` +
		`"model":"m","input_tokens":1200,"output_tokens":300,"microdollars":4800,"dollars":0.0048}`,
		time.RFC3339Nano, "team", "tokens"},
}

// generator is an endless log of 1,000 requests a second, which are up to 0.1 s out of order.
type generator struct {
	before, layout, after string
	lines                 int64
	buffer                bytes.Buffer
}

func newGenerator(workload int) *generator {
	w := workloads[workload]
	g := &generator{layout: w.layout}
	g.before, g.after, _ = strings.Cut(w.line+"\n", "@")
	g.buffer.WriteString(w.header)
	return g
}

func (g *generator) Read(p []byte) (int, error) {
	for ; g.buffer.Len() < len(p); g.lines++ {
		var text [64]byte
		at := time.UnixMilli(firstSecond*1000 + g.lines + g.lines*7919%101).UTC()
		g.buffer.WriteString(g.before)
		g.buffer.Write(at.AppendFormat(text[:0], g.layout))
		g.buffer.WriteString(g.after)
	}
	return g.buffer.Read(p)
}

func openWorkload(i int, o Options) *Reader {
	r := must(Open([]string{"-"}, newGenerator(i), o))
	return must(r, r.Select(Field{Name: workloads[i].key},
		Field{Name: workloads[i].cost, Number: true}))
}

func TestNextDoesNotAllocate(t *testing.T) {
	for i, w := range workloads {
		r := openWorkload(i, Options{SortBuffer: 200, Strict: true})
		if n := testing.AllocsPerRun(5, func() {
			for range 2000 {
				must(r.Next())
			}
		}); n > 0 {
			t.Errorf("%s: got %v allocations for 2,000 lines, want 0", w.name, n)
		}
	}
}

// BenchmarkReader measures one line. The baseline only generates the log and splits it into lines.
// The reader works in blocks, so use -benchtime 5000000x.
func BenchmarkReader(b *testing.B) {
	for i, w := range workloads {
		b.Run(w.name+"/baseline", func(b *testing.B) {
			lines := bufio.NewScanner(newGenerator(i))
			for b.Loop() {
				lines.Scan()
			}
		})
		b.Run(w.name+"/reader", func(b *testing.B) {
			r := openWorkload(i, Options{Strict: true})
			b.ReportAllocs()
			for b.Loop() {
				must(r.Next())
			}
		})
	}
}
