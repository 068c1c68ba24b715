package gateway_test

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/test/provider"
)

// Users of other gateways report what these tests try on this one.

// TestACallerThatLeavesStopsTheProvider, also where the answer would have come whole: models of
// one's own went on for half an hour for nobody.
func TestACallerThatLeavesStopsTheProvider(t *testing.T) {
	w := newWorld(t, provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{Before: func(ctx context.Context, _ int) { <-ctx.Done() }}
	}})
	d := w.door()
	for _, path := range []string{chat, "/v1/responses", "/v1/messages"} {
		cancel := d.sendInBackground(path, `{"model":"m","max_tokens":100}`)
		w.eventually(func() bool { return w.provider.Report().Open == 1 },
			func() string { return "the provider was not called" })
		if cancel() == nil {
			t.Errorf("%s: it was answered", path)
		}
		w.eventually(func() bool { return w.provider.Report().Open == 0 },
			func() string { return path + ": the provider goes on" })
	}
}

// TestAnswersTellTheirLengthOneWay: with a Content-Length beside chunks, proxies and clients refuse
// the answer.
func TestAnswersTellTheirLengthOneWay(t *testing.T) {
	d := newWorld(t, always(provider.Answer{Input: 9, Output: 5})).door()
	for _, body := range []string{stream, `{"model":"m"}`} {
		c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", strings.TrimPrefix(d.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
			chat, len(body), body)
		all, err := io.ReadAll(c)
		_ = c.Close()
		header, _, _ := strings.Cut(string(all), "\r\n\r\n")
		length := strings.Contains(header, "\r\nContent-Length:")
		if chunks := strings.Contains(header, "\r\nTransfer-Encoding:"); length == chunks || err != nil {
			t.Errorf("%s: got %v, and the header\n%s", body, err, header)
		}
	}
}

// TestAUsageBesideTheLastWordCounts: some servers put it into the event that ends the answer. It
// was taken for none, and what came from the cache was charged.
func TestAUsageBesideTheLastWordCounts(t *testing.T) {
	const last = `data: {"choices":[{"index":0,"delta":{},"finish_reason":"stop"}],"usage":{` +
		`"prompt_tokens":1000,"completion_tokens":100,"prompt_tokens_details":{"cached_tokens":600}}}` +
		"\n\ndata: [DONE]\n\n"
	w := newWorld(t, always(provider.Answer{Body: aWord + last,
		Header: http.Header{"Content-Type": {"text/event-stream"}}}))
	_, text := w.door(of("groq")).call(chat, stream)
	if !strings.Contains(text, `"finish_reason":"stop"`) || !strings.HasSuffix(text, "[DONE]\n\n") {
		t.Errorf("the caller got %s", text)
	}
	w.wantSpent(1, 500)
}

// TestWhatIsLeftFallsByWhatWasUsed: it stayed as it was, or fell by 1 a call.
func TestWhatIsLeftFallsByWhatWasUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{Answer: func(r provider.Request) provider.Answer {
			if r.Model == "large" {
				return provider.Answer{Input: 9000, Output: 1000}
			}
			return provider.Answer{Input: 1, Output: 1}
		}})
		d := w.door()
		left := func(model string) int {
			resp, _ := d.call(chat, `{"model":"`+model+`","max_tokens":10}`)
			n, _ := strconv.Atoi(resp.Header.Get("X-Ratelimit-Remaining-Tokens"))
			return n
		}
		before := left("large")
		w.eventually(func() bool { n := left("small"); return 0 < n && n <= before-9900 },
			func() string { return "as much is left as before" })
	})
}

// TestOtherHeadersOfLimitsPass: agents show their users how much of a plan is left.
func TestOtherHeadersOfLimitsPass(t *testing.T) {
	const name, value = "Anthropic-Ratelimit-Unified-5h-Utilization", "0.42"
	w := newWorld(t, always(provider.Answer{Header: http.Header{name: {value}}}))
	resp, _ := w.door(of("anthropic")).call("/v1/messages", stream)
	if got := resp.Header.Get(name); got != value {
		t.Errorf("got %q in %v", got, resp.Header)
	}
}

// TestAPackedErrorIsPackedOnce: others packed it again.
func TestAPackedErrorIsPackedOnce(t *testing.T) {
	const says = `{"error":{"message":"no"}}`
	var packed strings.Builder
	z := gzip.NewWriter(&packed)
	_, _ = z.Write([]byte(says))
	_ = z.Close()
	w := newWorld(t, always(provider.Answer{Status: 400, Body: packed.String(),
		Header: http.Header{"Content-Encoding": {"gzip"}}}))
	resp, text := w.door().call(chat, `{"model":"m"}`, "Accept-Encoding: gzip")
	unpacked, err := gzip.NewReader(bufio.NewReader(strings.NewReader(text)))
	if err != nil || resp.Header.Get("Content-Encoding") != "gzip" {
		t.Fatalf("got %v %q, %v", resp.Header, text, err)
	}
	if got, err := io.ReadAll(unpacked); string(got) != says || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

// TestOneBudgetWhileGatewaysComeAndGo: what a gateway held that was killed is not spent again, and
// a new one brings no limit of its own.
func TestOneBudgetWhileGatewaysComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, always(provider.Answer{Input: 100, Output: 900}))
		began, passed := time.Now(), 0
		for refused := 0; refused < 3; {
			d := w.door() // whose limiter nobody closes
			for range 4 {
				resp, text := d.call(chat, `{"model":"m","max_tokens":990}`, "X-Leased-Max-Wait: 0.2")
				switch resp.StatusCode {
				case http.StatusOK:
					passed++
				case http.StatusTooManyRequests:
					refused++
				default:
					t.Fatalf("got %s %s", resp.Status, text)
				}
			}
		}
		r := w.provider.Report()
		if r.Tokens > tokensAnHour || passed < 10 || time.Since(began) > time.Minute {
			t.Errorf("%d calls have passed, with %d tokens of %d", passed, r.Tokens, tokensAnHour)
		}
	})
}

// TestTheStatusCountsTheNamelessAndTheRepeated: nobody sees who has no account, nor what SDKs try
// again.
func TestTheStatusCountsTheNamelessAndTheRepeated(t *testing.T) {
	w := newWorld(t, provider.Config{}, keyed)
	d := w.door(each("header:X-Team"))
	d.call(chat, `{"model":"m"}`)
	d.call(chat, `{"model":"m"}`, "X-Team: red", "X-Stainless-Retry-Count: 0")
	d.call(chat, `{"model":"m"}`, "X-Team: red", "X-Stainless-Retry-Count: 2")
	if s := d.Status(); s.Nameless != 1 || s.Repeated != 1 || s.Calls["metered"] != 3 {
		t.Errorf("got %+v", s)
	}
}

// TestSpeechAsTextCostsARequest: an answer that is no JSON tells no usage.
func TestSpeechAsTextCostsARequest(t *testing.T) {
	w := newWorld(t, provider.Config{})
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "1\n00:00:00,000 --> 00:00:02,000\nhello\n")
	}))
	defer upstream.Close()
	w.upstream, _ = url.Parse(upstream.URL)
	const part = "--x\r\nContent-Disposition: form-data; name="
	form := part + "\"file\"; filename=\"a.mp3\"\r\n\r\n" + strings.Repeat("sound", 9999) + "\r\n" +
		part + "\"model\"\r\n\r\nwhisper-1\r\n--x--\r\n"
	resp, text := w.door().call("/v1/audio/transcriptions", form,
		"Content-Type: multipart/form-data; boundary=x")
	if resp.StatusCode != 200 || !strings.HasSuffix(text, "hello\n") {
		t.Errorf("got %s %s", resp.Status, text)
	}
	w.wantSpent(1, 0)
}
