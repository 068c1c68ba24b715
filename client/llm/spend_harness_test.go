package llm_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
)

// spendWorld has a monthly budget "llm", and a provider that bills a microdollar for each output
// token.
type spendWorld struct {
	*world
	billed atomic.Int64
}

// order is a request, and what the provider does with it.
type order struct {
	Model string `json:"model"`
	Cap   int64  `json:"max_tokens,omitempty"`
	// These have the names of known fields, so that the request is closed.
	Output int64         `json:"seed"` // unless the cap is lower
	Takes  time.Duration `json:"metadata"`
}

func monthly(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: dialect.Microdollars, Amount: amount, Align: budget.AlignMonth}
}

func inSpendWorld(t *testing.T, amount budget.Credits, test func(t *testing.T, w *spendWorld)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &spendWorld{world: &world{t: t, fleet: fake.New(t, 1)}}
		w.base = w
		w.fleet.EnableWatch()
		w.put(budget.Rules{}, monthly(amount))
		test(t, w)
	})
}

func (w *spendWorld) put(rules budget.Rules, limits ...budget.Limit) {
	w.t.Helper()
	b := budget.Budget{Name: "llm", Limits: limits, Rules: rules}
	if _, err := w.client().Admin().PutBudget(w.t.Context(), b); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
}

func (*spendWorld) Microdollars(_ string, u dialect.Usage) (int64, error) { return u.Output, nil }

func (w *spendWorld) RoundTrip(r *http.Request) (*http.Response, error) {
	var o order
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		return nil, err
	}
	select {
	case <-time.After(o.Takes):
	case <-r.Context().Done():
	}
	n := min(o.Output, cmp.Or(o.Cap, o.Output))
	w.billed.Add(n)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	body := fmt.Sprintf(`{"choices":[],"usage":{"prompt_tokens":1,"completion_tokens":%d}}`, n)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body)),
		Header: http.Header{"Content-Type": {"application/json"}}}, nil
}

// spender returns a process whose requests wait for up to a minute.
func (w *spendWorld) spender() *process {
	return w.process(func(tr *llm.Transport) { tr.Prices, tr.MaxWait = w, time.Minute })
}

// try sends a request, and returns its status, headers and body.
func (p *process) try(o order) (int, http.Header, string) {
	o.Model = "m"
	body, _ := json.Marshal(o)
	resp, text := p.call(chat, string(body))
	return resp.StatusCode, resp.Header, text
}

// order sends a request that must get a status.
func (p *process) order(o order, want int) http.Header {
	p.t.Helper()
	status, header, text := p.try(o)
	if status != want {
		p.t.Errorf("%+v: got %d %s, want %d", o, status, text, want)
	}
	return header
}

// wantRecorded checks that the usage history equals the bill within five seconds.
func (w *spendWorld) wantRecorded() {
	w.t.Helper()
	pass(5 * time.Second)
	if got := w.fleet.Recorded("llm"); int64(got) != w.billed.Load() {
		w.t.Errorf("%d microdollars are recorded, and %d billed", got, w.billed.Load())
	}
}

// wantCharged is wantRecorded, and checks the same of the budget's account.
func (w *spendWorld) wantCharged() {
	w.t.Helper()
	w.wantRecorded()
	if got := w.fleet.Used("llm", "", 0); int64(got) != w.billed.Load() {
		w.t.Errorf("%d microdollars are charged, and %d billed", got, w.billed.Load())
	}
}

func pass(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // in a synctest bubble

func inParallel(n int, f func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}
