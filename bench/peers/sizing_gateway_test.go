package peers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	promptBytes  = 4000
	streamEvents = 50
	streamEvent  = `data: {"choices":[{"index":0,"delta":{"content":"word"}}]}` + "\n\n"
	streamEnd    = `data: {"choices":[],"usage":{"prompt_tokens":1000,"completion_tokens":50}}` +
		"\n\ndata: [DONE]\n\n"
)

// reportGatewayMemory reports the peak memory of a gateway process with that many open streams. The
// provider ends no stream until all are open, so their number does not depend on the machine.
func reportGatewayMemory(b *testing.B, l launcher, streams int) {
	var opening sync.RWMutex
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Errors are ignored here, because the caller reports an incomplete stream.
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, strings.Repeat(streamEvent, streamEvents))
		_ = http.NewResponseController(w).Flush()
		opening.RLock()
		defer opening.RUnlock()
		_, _ = io.WriteString(w, streamEnd)
	}))
	b.Cleanup(provider.Close)
	pid, url := startGateway(b, l, provider.URL)
	openAll := func() (open []io.ReadCloser) {
		opening.Lock()
		defer opening.Unlock()
		for range streams {
			stream, err := openStream(b.Context(), url)
			if err != nil {
				b.Fatal(err)
			}
			open = append(open, stream)
		}
		return open
	}
	for b.Loop() {
		for _, stream := range openAll() {
			if err := finishStream(stream); err != nil {
				b.Fatal(err)
			}
		}
	}
	peak, err := peakMegabytes(pid)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(peak, "peak-MB")
}

// startGateway starts a cluster and a gateway whose budget is too large to exhaust.
func startGateway(b *testing.B, l launcher, upstream string) (pid int, url string) {
	cluster := l.cluster(b, leasedWAL, budget.Budget{Name: "llm",
		Limits: []budget.Limit{{Metric: "tokens", Amount: 1_000_000_000, Per: time.Minute}}})
	address := testcluster.ReserveAddress(b)
	gateway := exec.CommandContext(b.Context(), l.binary, "gateway", "--listen", address,
		"--upstream", upstream, "--provider", "openai",
		"--endpoints", strings.Join(cluster.Endpoints(), ","))
	gateway.Env = append(gateway.Environ(), "LEASED_STATE_DIR="+b.TempDir())
	start(b, gateway)
	url = "http://" + address + "/v1/chat/completions"
	eventually(b, "the gateway forwards a request", func(ctx context.Context) error {
		stream, err := openStream(ctx, url)
		if err != nil {
			return err
		}
		return finishStream(stream)
	})
	return gateway.Process.Pid, url
}

func openStream(ctx context.Context, url string) (io.ReadCloser, error) {
	body := fmt.Sprintf(`{"model":"gpt-4o","stream":true,"max_tokens":100,`+
		`"messages":[{"role":"user","content":%q}]}`, strings.Repeat("a", promptBytes))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// finishStream reads a response, and returns an error unless it is a complete stream.
func finishStream(stream io.ReadCloser) error {
	defer stream.Close()
	text, err := io.ReadAll(stream)
	if err == nil && !strings.HasSuffix(string(text), "[DONE]\n\n") {
		err = fmt.Errorf("the response is not a complete stream: %s", text)
	}
	return err
}
