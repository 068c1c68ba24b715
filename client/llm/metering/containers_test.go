package metering

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
)

// Every response that used a container was charged a whole session.
func TestContainersAreChargedByTime(t *testing.T) {
	const (
		openAI    = `{"output":[{"type":"code_interpreter_call","container_id":"a"}],`
		shell     = `{"output":[{"environment":{"type":"container_reference","container_id":"b"}}],`
		anthropic = `{"container":{"id":"c"},`
		tool      = `{"tools":[{"type":"code_interpreter"}]}`
	)
	synctest.Test(t, func(t *testing.T) {
		engine, start := &Engine{}, time.Now()
		for _, c := range []struct {
			minute                  time.Duration
			path, request, response string
			want                    int64
		}{
			{0, "responses", `{"tools":[{"container":{"memory_limit":"4g"}}]}`, openAI, 4},
			{19, "responses", tool, openAI, 0},
			{19, "responses", tool, shell, 1},
			{38, "responses", tool, openAI, 4},
			{41, "responses", tool, openAI, 4},
			{50, "messages", tool, anthropic, 1},
			{54, "messages", tool, anthropic, 0},
			{56, "messages", tool, anthropic, 1},
			{99, "messages", tool, anthropic, 1},
			{103, "messages", tool, anthropic, 0},
		} {
			time.Sleep(time.Until(start.Add(c.minute * time.Minute))) //nolint:forbidigo // in a bubble
			m := priceMeter(t, c.path, c.request)
			m.engine = engine
			answer := m.call.Route.NewAnswer(http.StatusOK, http.Header{})
			_, _ = answer.Write([]byte(c.response + reportedTokens))
			answer.End()
			if got := m.billed(answer.Result()).CodeSessions; got != c.want {
				t.Errorf("minute %d: got %d sessions, want %d", c.minute, got, c.want)
			}
		}
	})
}

// A batch result is priced once for each budget, and again if its download is retried. Only the
// first of those had the container's session.
func TestBatchResultAlwaysPaysForItsContainer(t *testing.T) {
	m := priceMeter(t, "responses", `{}`)
	answer := m.call.Route.NewAnswer(http.StatusOK, http.Header{})
	_, _ = answer.Write([]byte(`{"output":[{"type":"code_interpreter_call","container_id":"a"}],` +
		reportedTokens))
	answer.End()
	price := m.engine.resultPricer(m.call, dialect.TierBatch)
	for budget := range 2 {
		got := price(deferred.Quote{Models: []string{"tools"}}, answer.Result()).Microdollars
		if got != 30_000 {
			t.Errorf("budget %d: got %d microdollars, want 30000", budget, got)
		}
	}
}
