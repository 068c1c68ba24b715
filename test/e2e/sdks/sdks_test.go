package sdks

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/protocol/eventstream"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/test/provider"
)

// each runs a test with every SDK, each with a world of its own.
func each(
	t *testing.T, answer func(provider.Request) provider.Answer, test func(w *world, s sdk),
) {
	t.Helper()
	for _, s := range sdks {
		t.Run(s.name, func(t *testing.T) {
			w := newWorld(t, s.provider, answer)
			w.t = t
			test(w, s)
		})
	}
}

func TestAnswersArriveAndAreSettled(t *testing.T) {
	answer := func(provider.Request) provider.Answer {
		return provider.Answer{Input: 100, Output: 50, Reasoning: 10, Tool: `{"a":1}`, Pieces: 50}
	}
	each(t, answer, func(w *world, s sdk) {
		for i, call := range []func() (string, error){
			func() (string, error) { return s.ask(w, 900) }, func() (string, error) { return s.stream(w) },
		} {
			if text, err := call(); text != "Hello world" || err != nil {
				w.t.Errorf("got %q, %v", text, err)
			}
			w.wantSpent(int64(i+1), int64(i+1)*150)
		}
	})
}

// TestHalfAnAnswerIsAnError: without us most SDKs take a stream that was cut cleanly for a success.
func TestHalfAnAnswerIsAnError(t *testing.T) {
	answer := func(provider.Request) provider.Answer {
		return provider.Answer{Text: []string{"Hello", " world", " and", " more"}, Ending: provider.Cut}
	}
	each(t, answer, func(w *world, s sdk) {
		if text, err := s.stream(w); err == nil {
			w.t.Errorf("got %q and no error", text)
		}
	})
}

// TestRefusalsAreUnderstood, and the SDK does not try again what cannot succeed.
func TestRefusalsAreUnderstood(t *testing.T) {
	answer := func(provider.Request) provider.Answer { return provider.Answer{} }
	each(t, answer, func(w *world, s sdk) {
		w.transport.Overshoot = llm.OvershootHard // only this mode rejects a cap above the limit
		if s.provider == "openai" {
			if _, err := s.ask(w, tokensPerHour+1); s.status(err) != http.StatusBadRequest {
				w.t.Errorf("a call that never fits: got %v, want status 400", err)
			}
		}
		w.exhaust()
		w.tries.Store(0)
		if _, err := s.ask(w, 900); s.status(err) != http.StatusTooManyRequests {
			w.t.Errorf("without a budget: got %v, want status 429", err)
		}
		if r := w.provider.Report(); r.Calls != 0 {
			w.t.Errorf("the provider was called %d times", r.Calls)
		}
		if tries := w.tries.Load(); tries != 1 {
			w.t.Errorf("the SDK has tried %d times, want once", tries)
		}
	})
}

// TestEachTryIsCharged: SDKs repeat a refused call by themselves.
func TestEachTryIsCharged(t *testing.T) {
	tries := 0
	answer := func(provider.Request) provider.Answer {
		if tries++; tries%3 != 0 {
			return provider.Answer{Status: 429, Header: http.Header{"Retry-After-Ms": {"20"}}, Body: "{}"}
		}
		return provider.Answer{Input: 100, Output: 50}
	}
	each(t, answer, func(w *world, s sdk) {
		if !s.retries {
			w.t.Skip("it does not try again")
		}
		w.transport.MaxWait = 10 * time.Second // a repeated backoff lasts longer than it was asked to
		if text, err := s.ask(w, 900); text != "Hello world" || err != nil {
			w.t.Errorf("got %q, %v", text, err)
		}
		w.wantSpent(3, 150)
	})
}

// TestFramesAreAWSsOwn: what AWS's encoder makes is read by dialect, and what the fake provider
// makes by AWS's decoder.
func TestFramesAreAWSsOwn(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/model/m/converse-stream", http.NoBody)
	bedrock, err := dialect.Named("bedrock")
	if err != nil {
		t.Fatal(err)
	}
	var encoded bytes.Buffer
	message := eventstream.Message{Payload: []byte(`{"usage":{"inputTokens":7,"outputTokens":3}}`)}
	message.Headers.Set(":event-type", eventstream.StringValue("metadata"))
	if err := eventstream.NewEncoder().Encode(&encoded, message); err != nil {
		t.Fatal(err)
	}
	header := http.Header{"Content-Type": {"application/vnd.amazon.eventstream"}}
	answer := bedrock.Call(r).NewAnswer(200, header)
	_, _ = answer.Write(encoded.Bytes())
	if got := answer.Result(); got.Usage.Input != 7 || got.Usage.Output != 3 || !got.Complete {
		t.Errorf("AWS's frame tells %+v", got)
	}

	w := httptest.NewRecorder()
	provider.New(provider.Config{}).ServeHTTP(w, r)
	decoder, frames := eventstream.NewDecoder(), 0
	for w.Body.Len() > 0 {
		if _, err := decoder.Decode(w.Body, nil); err != nil {
			t.Fatalf("frame %d of the fake provider: %v", frames, err)
		}
		frames++
	}
	if frames < 4 {
		t.Errorf("the fake provider has sent %d frames", frames)
	}
}
