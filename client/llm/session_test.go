package llm_test

import (
	"net/http/httputil"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/websocket"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// talk opens a websocket to the provider.
func (p *process) talk(path string) *websocket.Conn {
	p.t.Helper()
	proxy := &httputil.ReverseProxy{Transport: p.transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", "provider"
	}}
	front := provider.Pipe(p.t, proxy)
	conn, err := front.DialContext(p.t.Context(), "", "")
	if err != nil {
		p.t.Fatal(err)
	}
	config, err := websocket.NewConfig("ws://front"+path, "http://caller")
	if err != nil {
		p.t.Fatal(err)
	}
	c, err := websocket.NewClient(config, conn)
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}

// say sends an event, and returns the last one of the answer.
func (p *process) say(c *websocket.Conn, event string) string {
	p.t.Helper()
	if err := websocket.Message.Send(c, event); err != nil {
		p.t.Fatal(err)
	}
	for {
		var heard string
		if err := websocket.Message.Receive(c, &heard); err != nil {
			p.t.Fatalf("behind %.200s: %v", event, err)
		}
		for _, last := range []string{`"response.completed"`, `"response.done"`, `"type":"error"`} {
			if strings.Contains(heard, last) {
				return heard
			}
		}
	}
}

const (
	ask    = `{"type":"response.create","model":"m","input":"x","max_output_tokens":900}`
	speech = `{"type":"input_audio_buffer.commit"}`
)

// TestEachAnswerOfAWebsocketIsCharged: one connection has many answers, and other proxies saw none
// of them. Speech is answered without being asked for by an event.
func TestEachAnswerOfAWebsocketIsCharged(t *testing.T) {
	a := provider.Answer{Input: 100, CacheRead: 20, Output: 30, Noise: true, LongLine: 1 << 17}
	for path, events := range map[string][]string{
		"/v1/responses":        {ask, strings.Replace(ask, "x", strings.Repeat("long ", 20_000), 1)},
		"/v1/realtime?model=m": {`{"response":{"max_output_tokens":9},"type":"response.create"}`, speech},
	} {
		inWorld(t, provider.Config{Answer: always(a)}, func(t *testing.T, w *world) {
			p := w.process()
			c := p.talk(path)
			for i, event := range events {
				if heard := p.say(c, event); strings.Contains(heard, `"type":"error"`) {
					t.Errorf("%s: got %s", path, heard)
				}
				want := int64(i + 1)
				if n, spent := w.spent(requests, p), w.spent(tokens, p); n != want || spent != 150*want {
					t.Errorf("%s: %d requests and %d tokens are spent behind %.50s, want %d and %d", path, n,
						spent, event, want, 150*want)
				}
				if got := w.provider.Requests()[i+1]; string(got.Body) != event {
					t.Errorf("the provider got %.200s", got.Body)
				}
			}
			_ = c.Close()
		})
	}
}

// TestAWebsocketOutlivesAnEmptyBudget: the caller is told in the provider's form, and may ask
// again.
func TestAWebsocketOutlivesAnEmptyBudget(t *testing.T) {
	inWorld(t, provider.Config{}, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) { tr.MaxWait = time.Second })
		c := p.talk("/v1/responses")
		defer c.Close()
		p.exhaust()
		if heard := p.say(c, ask); !strings.Contains(heard, `"code":"rate_limit_exceeded"`) ||
			!strings.Contains(heard, `"status":429`) {
			t.Errorf("got %s", heard)
		}
		if n := len(w.provider.Requests()); n != 1 {
			t.Errorf("the provider has got %d events", n-1)
		}
		time.Sleep(time.Minute) //nolint:forbidigo // in a bubble
		if heard := p.say(c, ask); !strings.Contains(heard, "response.completed") {
			t.Errorf("a minute later: got %s", heard)
		}
	})
}

// TestWebsocketsTellOfExhaustedLimits: there are no headers behind the first one.
func TestWebsocketsTellOfExhaustedLimits(t *testing.T) {
	limits := map[string]provider.Limit{"m": {Requests: 2}}
	inWorld(t, provider.Config{Limits: limits}, func(t *testing.T, w *world) {
		p := w.process()
		c := p.talk("/v1/responses")
		defer c.Close()
		var took []time.Duration
		for range 3 {
			began := time.Now()
			if heard := p.say(c, ask); !strings.Contains(heard, "response.completed") {
				t.Errorf("got %s", heard)
			}
			took = append(took, time.Since(began))
			synctest.Wait()
			if len(took) == 2 {
				resp, text := p.call("/v1/responses", `{"model":"other"}`)
				if resp.StatusCode != 200 || time.Since(began) > took[1] {
					t.Errorf("another family got %s %s after %s", resp.Status, text, time.Since(began))
				}
				time.Sleep(55 * time.Second) //nolint:forbidigo // in a bubble
			}
		}
		if took[1] > 0 || took[2] != 5*time.Second {
			t.Errorf("the answers took %s, want the third to wait for the minute's end", took)
		}
	})
}

// TestWhoHangsUpPays for the input and the text that came.
func TestWhoHangsUpPays(t *testing.T) {
	a := provider.Answer{Ending: provider.Cut, Text: []string{strings.Repeat("word ", 80), "", ""}}
	inWorld(t, provider.Config{Answer: always(a)}, func(t *testing.T, w *world) {
		p := w.process()
		c := p.talk("/v1/responses")
		if err := websocket.Message.Send(c, ask); err != nil {
			t.Fatal(err)
		}
		for heard := ""; !strings.Contains(heard, "output_text.delta"); {
			if err := websocket.Message.Receive(c, &heard); err != nil {
				t.Fatal(err)
			}
		}
		if spent := w.spent(tokens, p); spent < 900 {
			t.Errorf("%d tokens are spent while the answer is open, want those that were reserved", spent)
		}
		_ = c.Close()
		if spent := w.spent(tokens, p); spent < 100 || spent > 150 {
			t.Errorf("%d tokens are spent, want some 110", spent)
		}
	})
}
