package llm_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/test/provider"
)

type centPerToken struct{}

func (centPerToken) Microdollars(_ string, u dialect.Usage) (int64, error) {
	return 10_000 * u.Output, nil
}

// TestAWebSocketTakesASlotForEachResponse. A response that voice detection starts is charged
// without admission, and must not keep a slot.
func TestAWebSocketTakesASlotForEachResponse(t *testing.T) {
	config := provider.Config{Answer: always(provider.Answer{Input: 10, Output: 30})}
	inWorld(t, config, func(t *testing.T, w *world) {
		w.fleet.Put("llm",
			budget.Limit{Metric: "microdollars", Kind: budget.KindWindow, Amount: 1e9, Per: time.Hour},
			budget.Limit{Metric: "parallel", Kind: budget.KindSlots, Amount: 1, Per: time.Minute})
		p := w.process()
		p.transport.Prices = centPerToken{}
		c := p.talk("/v1/realtime?model=m")
		defer c.Close()
		for _, event := range []string{speech, `{"type":"response.create"}`, speech} {
			if last := p.say(c, event); strings.Contains(last, `"type":"error"`) {
				t.Fatalf("%s: got %s", event, last)
			}
		}
		synctest.Wait()
		if resp, text := p.call(chat, `{"model":"m"}`); resp.StatusCode != 200 {
			t.Errorf("got %s %s", resp.Status, text)
		}
		_ = c.Close()
		pass(5 * time.Second) // until the spend is reported
		if got := w.spent(0, p); got != 4*300_000 {
			t.Errorf("got %d microdollars, want four responses of 300000", got)
		}
	})
}

// Responses that voice detection started had no reservation, so each session could exceed a budget.
func TestRealtimeSessionsReserveTheirNextResponse(t *testing.T) {
	config := provider.Config{Answer: always(provider.Answer{Input: 10, Output: 30})}
	inWorld(t, config, func(t *testing.T, w *world) {
		const most = 32_000 * 10_000
		w.fleet.Put("llm", budget.Limit{Metric: "microdollars", Amount: 3 * most, Per: time.Hour})
		p := w.process()
		p.transport.Prices = centPerToken{}
		c := p.talk("/v1/realtime?model=m")
		for i, event := range []string{speech, `{"type":"response.create"}`, speech} {
			p.say(c, event)
			pass(time.Second)
			if got, want := w.fleet.Used("llm", "", 0), most+(i+1)*300_000; int(got) != want {
				t.Errorf("after %s: %d are used, want %d", event, got, want)
			}
		}
		_ = c.Close()
		pass(time.Second)
		if got := w.fleet.Used("llm", "", 0); got != 900_000 {
			t.Errorf("after the session: %d are used, want 900000", got)
		}
	})
}
