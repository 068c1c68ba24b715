package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/provider"
)

// question is a call of 4 KB that asks for a stream.
var question = `{"model":"m","stream":true,"max_tokens":500,"messages":[{"content":"` +
	strings.Repeat("a question of 4 KB. ", 200) + `"}]}`

// way is something between callers and a provider.
type way struct {
	url  string
	keys []string // that callers use in turn
}

// key returns the API key of a request or a caller.
func (w way) key(i int) string {
	if len(w.keys) == 0 {
		return "sk-caller"
	}
	return w.keys[i%len(w.keys)]
}

// forEachWay runs a benchmark with a plain reverse proxy, with the gateway's short form, and with
// virtual keys. Only one exists at a time, so that none pays for another's background work.
func forEachWay(b *testing.B, upstream string, run func(*testing.B, way)) {
	b.Helper()
	target, _ := url.Parse(upstream)
	b.Run("proxy", func(b *testing.B) { run(b, plainProxy(b, target)) })
	b.Run("gateway", func(b *testing.B) { run(b, shortFormGateway(b, target)) })
	b.Run("virtual-keys", func(b *testing.B) { run(b, virtualKeyGateway(b, target)) })
}

func plainProxy(b *testing.B, upstream *url.URL) way {
	transport := &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true}
	b.Cleanup(transport.CloseIdleConnections)
	proxy := &httputil.ReverseProxy{
		Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(upstream) },
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Without this one stream in 150 is cut off: see Gateway.serve.
		_ = http.NewResponseController(w).EnableFullDuplex()
		proxy.ServeHTTP(w, r)
	}))
	b.Cleanup(server.Close)
	return way{url: server.URL}
}

func shortFormGateway(b *testing.B, upstream *url.URL) way {
	w := newWorld(b, provider.Config{}, func(b *budget.Budget) {
		for i := range b.Limits {
			b.Limits[i].Amount = 1e12
		}
	})
	w.upstream = upstream // w's own remembers every call
	return way{url: w.door().url}
}

// BenchmarkFirstByte has one caller read streams, in turn from the provider itself and through a
// plain reverse proxy or the gateway. It reports by how much later the first byte comes that way,
// of the quicker quarter of the calls: whatever else the machine does delays the others.
func BenchmarkFirstByte(b *testing.B) {
	upstream := httptest.NewServer(http.HandlerFunc(answerAtOnce))
	defer upstream.Close()
	forEachWay(b, upstream.URL, func(b *testing.B, way way) {
		var straight, there []time.Duration
		for b.Loop() {
			for url, took := range map[string]*[]time.Duration{upstream.URL: &straight, way.url: &there} {
				first, err := readStream(b.Context(), url, way.key(len(*took)))
				if err != nil {
					b.Fatal(err)
				}
				*took = append(*took, first)
			}
		}
		slices.Sort(straight)
		slices.Sort(there)
		b.ReportMetric(float64(there[len(there)/4]-straight[len(straight)/4]), "later-ns")
	})
}

// readStream asks the question, and returns when the answer's first byte came.
func readStream(ctx context.Context, url, key string) (first time.Duration, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url+chat,
		strings.NewReader(question))
	if err != nil {
		return 0, err
	}
	r.Header.Set("Authorization", "Bearer "+key)
	began := time.Now()
	resp, err := direct.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	start := make([]byte, 1)
	_, err = io.ReadFull(resp.Body, start)
	first = time.Since(began)
	if err == nil {
		var rest []byte
		rest, err = io.ReadAll(resp.Body)
		start = append(start, rest...)
	}
	if err == nil && !strings.HasSuffix(string(start), "data: [DONE]\n\n") {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, fmt.Errorf("%s: got %s, %s behind it, and %w", url, resp.Status, start, err)
	}
	return first, nil
}

const (
	aWord = `data: {"choices":[{"index":0,"delta":{"content":"word "}}]}` + "\n\n"
	anEnd = `data: {"choices":[],"usage":{"prompt_tokens":9,"completion_tokens":10}}` +
		"\n\ndata: [DONE]\n\n"
)

// answerAtOnce answers with a stream of ten events.
func answerAtOnce(w http.ResponseWriter, r *http.Request) { answerEach(w, r, 10, 0) }

// answerEach answers with a stream of so many events, one each time.
func answerEach(w http.ResponseWriter, r *http.Request, events int, each time.Duration) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "text/event-stream")
	for range events {
		if each > 0 {
			select {
			case <-time.After(each):
			case <-r.Context().Done():
				return
			}
		}
		_, _ = io.WriteString(w, aWord)
		_ = http.NewResponseController(w).Flush()
	}
	_, _ = io.WriteString(w, anEnd)
}
