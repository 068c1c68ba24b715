package llm_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// TestEveryAPISettlesWhatItTells: an answer with a usage of 150 lowers the rest by 150, whatever
// was reserved, and by one request.
func TestEveryAPISettlesWhatItTells(t *testing.T) {
	answer := func(provider.Request) provider.Answer {
		return provider.Answer{
			Input:     100,
			CacheRead: 20,
			Output:    30,
			Reasoning: 10,
			Noise:     true,
			LongLine:  1 << 17,
			Pieces:    1000,
		}
	}
	for _, tt := range []struct {
		name, path, body string
		tokens           int64
	}{
		{"openai", chat, `{"model":"m","max_tokens":4000,"messages":[{"content":"x"}]}`, 150},
		{"openai", chat, `{"model":"m","stream":true,"max_tokens":4000,"messages":[]}`, 150},
		{"openai", "/v1/responses", `{"model":"m","input":"x"}`, 150},
		{"openai", "/v1/responses", `{"model":"m","input":"x","stream":true}`, 150},
		{"openai", "/v1/embeddings", `{"model":"m","input":["x"]}`, 100},
		{"azure", "/openai/deployments/m/chat/completions?api-version=1",
			`{"stream":true,"max_tokens":500}`, 620}, // Azure keeps the cap charged
		{"anthropic", "/v1/messages", `{"model":"m","max_tokens":64000}`, 130},
		{"anthropic", "/v1/messages", `{"model":"m","max_tokens":64000,"stream":true}`, 130},
		{"vertex", "/v1beta/models/m:generateContent", `{"contents":[{"parts":[{"text":"x"}]}]}`, 150},
		{"vertex", "/v1beta/models/m:streamGenerateContent?alt=sse", `{"contents":[]}`, 150},
		{"bedrock", "/model/m/converse", `{"messages":[]}`, 130},
		{"bedrock", "/model/m/converse-stream", `{"messages":[]}`, 130},
		{"bedrock", "/model/m/invoke-with-response-stream", `{"messages":[]}`, 130},
	} {
		inWorld(t, provider.Config{Answer: answer}, func(t *testing.T, w *world) {
			p := w.process(of(t, tt.name))
			resp, text := p.call(tt.path, tt.body)
			if resp.StatusCode != 200 {
				t.Fatalf("%s %s: got %s %s", tt.path, tt.body, resp.Status, text)
			}
			if got, n := w.spent(tokens, p), w.spent(requests, p); got != tt.tokens || n != 1 {
				t.Errorf("%s %s: %d tokens and %d requests are spent, want %d and 1", tt.path, tt.body, got, n,
					tt.tokens)
			}
		})
	}
}

// TestStreamsTellTheirUsageToUsOnly: the provider is asked for it, and a caller that has not asked
// gets the same bytes as without us.
func TestStreamsTellTheirUsageToUsOnly(t *testing.T) {
	config := provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{Input: 70, Output: 7, Noise: true, CRLF: true, Pieces: 13}
	}}
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process()
		for _, body := range []string{
			`{"model":"m","stream":true, "seed":12345678901234567890 }`,
			`{"model":"m","stream":true,"stream_options":{"include_usage":true}}`,
		} {
			_, got := p.call(chat, body)
			direct := &process{
				world:     w,
				transport: &llm.Transport{Base: w.base, Families: func(string) llm.Limiter { return nil }},
			}
			_, want := direct.call(chat, body)
			if got != want {
				t.Errorf("%s: got\n%s\nwant\n%s", body, got, want)
			}
		}
		if spent := w.spent(tokens, p); spent != 2*77 {
			t.Errorf("%d tokens are spent, want %d", spent, 2*77)
		}
		sent := w.provider.Requests()[0]
		if !strings.Contains(string(sent.Body), `"seed":12345678901234567890 }`) {
			t.Errorf("the provider got %s", sent.Body)
		}
		for name := range sent.Header {
			if strings.Contains(strings.ToLower(name), "leased") {
				t.Errorf("the provider got a header of ours: %s", name)
			}
		}
	})
}

// TestWhoRefusesTheQuestionIsNotAsked: some servers refuse calls with the field that we add, and
// callers were told of one that they had not sent.
func TestWhoRefusesTheQuestionIsNotAsked(t *testing.T) {
	config := provider.Config{Answer: func(r provider.Request) provider.Answer {
		if strings.Contains(string(r.Body), "stream_options") {
			return provider.Answer{Status: 400, Body: `{"error":{"message":` +
				`"Unrecognized request argument supplied: stream_options"}}`}
		}
		return provider.Answer{NoUsage: true}
	}}
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process()
		for i, want := range []int{2, 3} { // calls that the provider has got
			resp, text := p.call(chat, `{"model":"m","stream":true}`)
			if n := len(w.provider.Requests()); resp.StatusCode != 200 || n != want {
				t.Errorf("call %d: got %s %s after %d tries in all, want %d", i, resp.Status, text, n, want)
			}
		}
		const own = `{"model":"m","stream":true,"stream_options":{"include_usage":true}}`
		if resp, _ := p.call(chat, own); resp.StatusCode != 400 {
			t.Errorf("a caller's own question got %s", resp.Status)
		}
	})
}

// TestInvalidStreamOptionsAffectNoOtherCaller: one caller's invalid field made the transport stop
// requesting usage from that URL, so all streams were charged by estimate.
func TestInvalidStreamOptionsAffectNoOtherCaller(t *testing.T) {
	config := provider.Config{Answer: func(r provider.Request) provider.Answer {
		if strings.Contains(string(r.Body), "misspelled") {
			return provider.Answer{Status: 400,
				Body: `{"error":{"message":"Unknown parameter: stream_options.misspelled"}}`}
		}
		return provider.Answer{}
	}}
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process()
		const invalid = `{"model":"m","stream":true,"stream_options":{"misspelled":true}}`
		if resp, _ := p.call(chat, invalid); resp.StatusCode != 400 {
			t.Errorf("the invalid request got %s, want 400", resp.Status)
		}
		p.call(chat, `{"model":"m","stream":true}`)
		requests := w.provider.Requests()
		if last := string(requests[len(requests)-1].Body); !strings.Contains(last, "include_usage") {
			t.Errorf("the next request was %s, want one that requests the usage", last)
		}
	})
}

// TestWhoLeavesEarlyPays: the usage comes in the last event, and each way out before it was once a
// way to pay nothing.
func TestWhoLeavesEarlyPays(t *testing.T) {
	text := make([]string, 100)
	for i := range text {
		text[i] = strings.Repeat("word ", 8) // 10 tokens
	}
	config := provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{
			Text:   text,
			Input:  1,
			Output: 1000,
			Before: func(ctx context.Context, event int) {
				if event == 50 {
					<-ctx.Done()
				}
			},
		}
	}}
	const body = `{"model":"m","stream":true,"max_tokens":2000,"messages":[{"content":"x"}]}`
	read := func(t *testing.T, b io.Reader) {
		t.Helper()
		half := make([]byte, 4000) // some 17 events
		if _, err := io.ReadFull(b, half); err != nil {
			t.Fatal(err)
		}
	}
	for name, leave := range map[string]func(t *testing.T, p *process){
		"it closes the body": func(t *testing.T, p *process) {
			resp, err := p.post(t.Context(), chat, body)
			if err != nil {
				t.Fatal(err)
			}
			read(t, resp.Body)
			_ = resp.Body.Close()
			_ = resp.Body.Close()
		},
		"its context ends, and nobody closes the body": func(t *testing.T, p *process) {
			ctx, cancel := context.WithCancel(t.Context())
			resp, err := p.post(ctx, chat, body)
			if err != nil {
				t.Fatal(err)
			}
			read(t, resp.Body)
			cancel()
		},
		"its time is over while it reads": func(t *testing.T, p *process) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Second)
			defer cancel()
			resp, err := p.post(ctx, chat, body)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if _, err := io.ReadAll(resp.Body); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the deadline", err)
			}
		},
	} {
		inWorld(t, config, func(t *testing.T, w *world) {
			p, began := w.process(), time.Now()
			leave(t, p)
			least, most := 100, 600                 // the text that has arrived
			if time.Since(began) > 20*time.Second { // the model has had the time for its cap
				least, most = 2000, 2010
			}
			if spent := int(w.spent(tokens, p)); spent < least || spent > most {
				t.Errorf("%s: %d tokens are spent, want %d to %d", name, spent, least, most)
			}
			if n := w.spent(requests, p); n != 1 {
				t.Errorf("%s: %d requests are spent, want 1", name, n)
			}
		})
	}
}

// TestWhatIsBilledToItsEndIsReadToItsEnd: Bedrock makes all of an answer whose caller has left, and
// only its last event says what that was.
func TestWhatIsBilledToItsEndIsReadToItsEnd(t *testing.T) {
	config := provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{Input: 100, Output: 50, Before: func(ctx context.Context, event int) {
			select { // it thinks before each word
			case <-time.After(2 * time.Second):
			case <-ctx.Done():
			}
		}}
	}}
	for name, leave := range map[string]func(cancel func(), body io.Closer){
		"it closes the body": func(_ func(), body io.Closer) { _ = body.Close() },
		"its context ends":   func(cancel func(), _ io.Closer) { cancel() },
	} {
		inWorld(t, config, func(t *testing.T, w *world) {
			p := w.process(of(t, "bedrock"))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			resp, err := p.post(ctx, "/model/m/converse-stream", `{"inferenceConfig":{"maxTokens":900}}`)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if _, err := resp.Body.Read(make([]byte, 9)); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			leave(cancel, resp.Body)
			if _, err := io.ReadAll(resp.Body); err == nil || time.Since(began) > 0 {
				t.Errorf("%s: after %s it got %v", name, time.Since(began), err)
			}
			if spent := w.spent(tokens, p); spent < 900 {
				t.Errorf("%s: %d tokens are spent at once, want all that were reserved", name, spent)
			}
			time.Sleep(30 * time.Second) //nolint:forbidigo // in a bubble
			if spent, r := w.spent(tokens, p), w.provider.Report(); r.Left != 0 || spent != 150 {
				t.Errorf("%s: %d tokens are spent, want 150, and the provider has seen %+v", name, spent, r)
			}
		})
	}
}

// TestABrokenStreamIsNoSuccess: of one that was cut cleanly SDKs report text that looks whole.
func TestABrokenStreamIsNoSuccess(t *testing.T) {
	for _, ending := range []provider.Ending{provider.Reset, provider.Cut} {
		for _, path := range []string{chat, "/v1/responses", "/v1/messages"} {
			a := provider.Answer{Input: 100, Output: 50, Ending: ending}
			inWorld(t, provider.Config{Answer: always(a)}, func(t *testing.T, w *world) {
				p := w.process()
				resp, err := p.post(t.Context(), path, `{"model":"m","stream":true,"max_tokens":900}`)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				if text, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("%s, ending %d: got %v behind\n%s", path, ending, err, text)
				}
				if spent := w.spent(tokens, p); spent < 1 || spent > 110 {
					t.Errorf("%d tokens are spent, want those of two words", spent)
				}
			})
		}
	}
}

// TestClosingBehindTheLastEventIsNoAbort: SDKs close the body there, and not at its end.
func TestClosingBehindTheLastEventIsNoAbort(t *testing.T) {
	a := provider.Answer{Input: 100, Output: 50}
	inWorld(t, provider.Config{Answer: always(a)}, func(t *testing.T, w *world) {
		p := w.process()
		ctx, cancel := context.WithCancel(t.Context())
		resp, err := p.post(ctx, chat, `{"model":"m","stream":true,"max_tokens":900}`)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		for lines := bufio.NewScanner(resp.Body); lines.Scan() && lines.Text() != "data: [DONE]"; {
		}
		cancel()
		if spent := w.spent(tokens, p); spent != 150 {
			t.Errorf("%d tokens are spent, want 150", spent)
		}
	})
}

// TestPackedAnswersAreRead: a caller's own Accept-Encoding once hid the usage.
func TestPackedAnswersAreRead(t *testing.T) {
	a := provider.Answer{Input: 100, Output: 50, Gzip: true}
	inWorld(t, provider.Config{Answer: always(a)}, func(t *testing.T, w *world) {
		p := w.process()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://provider"+chat,
			strings.NewReader(`{"model":"m","stream":true}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept-Encoding", "gzip, br")
		resp, err := p.transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil || !strings.HasSuffix(string(text), "data: [DONE]\n\n") || !resp.Uncompressed {
			t.Errorf("got %q, %v, unpacked by Go: %t", text, err, resp.Uncompressed)
		}
		if spent := w.spent(tokens, p); spent != 150 {
			t.Errorf("%d tokens are spent, want 150", spent)
		}
	})
}

// TestGoSendsNoCallTwice: with such a key it does, if a connection dies that was used before, and
// nobody would have been charged for the first.
func TestGoSendsNoCallTwice(t *testing.T) {
	calls := 0
	answer := func(provider.Request) provider.Answer {
		if calls++; calls == 2 {
			panic(http.ErrAbortHandler)
		}
		return provider.Answer{Input: 100, Output: 50}
	}
	inWorld(t, provider.Config{Answer: answer}, func(t *testing.T, w *world) {
		p := w.process()
		var last error
		for range 2 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://provider"+chat,
				strings.NewReader(`{"model":"m","max_tokens":500}`))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Idempotency-Key", "1")
			var resp *http.Response
			if resp, last = p.transport.RoundTrip(r); last == nil {
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
			}
		}
		if last == nil || calls != 2 {
			t.Errorf("the provider got %d calls, and the caller %v; want 2 and an error", calls, last)
		}
		if spent, n := w.spent(tokens, p), w.spent(requests, p); spent != 150 || n != 2 {
			t.Errorf("%d tokens and %d requests are spent, want 150 and 2", spent, n)
		}
	})
}

// TestFailuresCostARequest, and open reservations do not add up.
func TestFailuresCostARequest(t *testing.T) {
	for name, a := range map[string]provider.Answer{
		"a bad gateway":              {Status: 502, Body: "<html>Bad Gateway</html>"},
		"an overloaded provider":     {Status: 529, Body: `{"type":"error"}`},
		"an error called a success":  {Body: `{"error":"Too Many Requests"}`},
		"a refusal without a reason": {Status: 429, Header: http.Header{"Retry-After": {"never"}}},
	} {
		inWorld(
			t,
			provider.Config{Answer: func(provider.Request) provider.Answer { return a }},
			func(t *testing.T, w *world) {
				p := w.process()
				for range 20 {
					resp, text := p.call(chat, `{"model":"m","max_tokens":3000}`)
					if a.Status != 0 && resp.StatusCode != a.Status || text != a.Body {
						t.Errorf("%s: got %s %s", name, resp.Status, text)
					}
				}
				if spent, n := w.spent(tokens, p), w.spent(requests, p); spent != 0 || n != 20 {
					t.Errorf("%s, 20 times: %d tokens and %d requests are spent, want 0 and 20", name, spent, n)
				}
			},
		)
	}
}

// TestCallsThatMayHaveArrivedCount, and those that surely have not do not.
func TestCallsThatMayHaveArrivedCount(t *testing.T) {
	config := provider.Config{
		Answer: func(provider.Request) provider.Answer {
			pass(10 * time.Second)
			panic(http.ErrAbortHandler)
		},
	}
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process()
		_ = p.fails(t.Context(), chat, `{"model":"m","max_tokens":500}`)
		if spent, n := w.spent(tokens, p), w.spent(requests, p); spent != 500 || n != 1 {
			t.Errorf("%d tokens and %d requests are spent, want 500 and 1", spent, n)
		}
	})
	inWorld(t, config, func(t *testing.T, w *world) {
		p := w.process(func(tr *llm.Transport) {
			tr.Base = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
				return nil, errors.New("no route")
			}}
		})
		_ = p.fails(t.Context(), chat, `{"model":"m","max_tokens":500}`)
		if spent, n := w.spent(tokens, p), w.spent(requests, p); spent != 0 || n != 0 {
			t.Errorf("%d tokens and %d requests are spent, want none", spent, n)
		}
	})
}
