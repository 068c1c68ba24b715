package llm_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// A job was free under Families, because its URL names no model.
func TestJobIsChargedToItsFamilies(t *testing.T) {
	const jobs = "/v1/messages/batches"
	bodies := map[string]string{jobs: `{"id":"b"}`,
		jobs + "/b": `{"id":"b","processing_status":"ended"}`,
		jobs + "/b/results": `{"result":{"message":{"model":"m","usage":{"output_tokens":7}}}}
			{"result":{"message":{"model":"unlimited","usage":{"output_tokens":90}}}}`}
	inSpendWorld(t, 1000, func(t *testing.T, w *spendWorld) {
		w.base = provider.Pipe(t, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			_, _ = io.WriteString(out, bodies[r.URL.Path])
		}))
		p := w.spender()
		p.transport.Families = func(family string) llm.Limiter {
			return map[string]llm.Limiter{"m": p.limiter}[family]
		}
		p.call(jobs, `{"requests":[{"params":{"model":"m","max_tokens":500}},`+
			`{"params":{"model":"unlimited","max_tokens":5000}}]}`)
		w.billed.Store(7)
		pass(time.Second)
		w.wantCharged()
	})
}
