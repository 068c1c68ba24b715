package httpapi

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

type discardWriter struct{ header http.Header }

func (w discardWriter) Header() http.Header       { return w.header }
func (discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (discardWriter) WriteHeader(status int)      { panic(http.StatusText(status)) }

// BenchmarkCheck measures the handler for a key that holds credits.
func BenchmarkCheck(b *testing.B) { benchmarkCheck(b, false) }

// BenchmarkCheckWithCallID is BenchmarkCheck for calls that the agent remembers.
func BenchmarkCheckWithCallID(b *testing.B) { benchmarkCheck(b, true) }

func benchmarkCheck(b *testing.B, hasCallID bool) {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 1 << 40, Per: time.Hour}}})
	b.Cleanup(cluster.Close)
	mux := newMux(b, admission.DefaultConfig(cluster.Client()))
	const check = `{"budget":"api","key":"alice"}`
	body, w := strings.NewReader(""), discardWriter{http.Header{}}
	r := post(b.Context(), "check", check)
	r.Body = io.NopCloser(body)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if hasCallID {
			r.Header.Set(callHeader, strconv.Itoa(i))
		}
		body.Reset(check)
		mux.ServeHTTP(w, r)
	}
}
