package dialect

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func header(pairs ...string) http.Header {
	h := make(http.Header)
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i], pairs[i+1])
	}
	return h
}

// TestPause: everybody pauses only if the provider has said for how long. One hopeless request
// without a word of that once stopped all others for hours.
func TestPause(t *testing.T) {
	const after, millis = "Retry-After", "Retry-After-Ms"
	for _, tt := range []struct {
		name   string
		header http.Header
		body   string
		want   time.Duration
	}{
		{"seconds", header(after, "7"), "", 7 * time.Second},
		{"milliseconds first", header(after, "7", millis, "1500"), "", 1500 * time.Millisecond},
		{"a date", header(after, "Tue, 01 Dec 2026 12:00:30 GMT"), "", 30 * time.Second},
		{
			"a date by the server's clock", header(after, "Tue, 01 Dec 2026 15:00:30 GMT",
				"Date", "Tue, 01 Dec 2026 15:00:00 GMT"), "", 30 * time.Second,
		},
		{"a date that has passed", header(after, "Tue, 01 Dec 2026 11:00:30 GMT"), "", 0},
		{"nothing", header(), `{"error":{"message":"slow down"}}`, 0},
		{"zero", header(after, "0"), "", 0},
		{
			"garbage", header(after, "soon", millis, "NaN", "X-Ratelimit-Remaining-Requests", "x"),
			"<html>", 0,
		},
		{"milliseconds for seconds", header(after, "60000"), "", MaxPause},
		{"more than there is", header(after, "99999999999999999999"), "", 0},
		{
			"an exhausted limit", header("X-Ratelimit-Limit-Tokens", "1000",
				"X-Ratelimit-Remaining-Tokens", "0", "X-Ratelimit-Reset-Tokens", "6m0s",
				"X-Ratelimit-Remaining-Requests", "4", "X-Ratelimit-Reset-Requests", "9m"),
			"", 6 * time.Minute,
		},
		{
			"Anthropic's", header("Anthropic-Ratelimit-Output-Tokens-Remaining", "0",
				"Anthropic-Ratelimit-Output-Tokens-Reset", "2026-12-01T12:00:09Z"),
			"", 9 * time.Second,
		},
		{
			"Azure's limits that are none", header("X-Ratelimit-Limit-Tokens", "-1",
				"X-Ratelimit-Remaining-Tokens", "-1", "X-Ratelimit-Reset-Tokens", "0"), "", 0,
		},
		{
			"Gemini's body", header(), `{"error":{"code":429,"details":[
			{"violations":[{"quotaId":"PerMinute"}]},{"retryDelay":"46s"}]}}`, 46 * time.Second,
		},
		{
			"Gemini's body as a list", header(), `[{"error":{"details":[{"retryDelay":"0.5s"}]}}]`,
			500 * time.Millisecond,
		},
		{
			"OpenRouter's body", header(), `{"error":{"metadata":{"headers":{
			"X-RateLimit-Remaining":"0","X-RateLimit-Reset":"1796126405000"}}}}`, 5 * time.Second,
		},
		{
			"one that never succeeds", header(after, "7"), `{"error":{"message":
			"Request too large for gpt-4o: Limit 30000, Requested 36055."}}`, 0,
		},
		{
			"nothing is allowed", header(), `{"error":{"message":"Quota exceeded for x, limit: 0",
			"details":[{"retryDelay":"46s"}]}}`, 0,
		},
		{"no money", header(after, "7"), `{"error":{"code":"insufficient_quota"}}`, 0},
		{
			"an ordinary one", header(after, "7"),
			`{"error":{"message":"Limit 30000, Used 29000, Requested 2000"}}`, 7 * time.Second,
		},
	} {
		r := ReadRefusal(noon, 429, tt.header, []byte(tt.body))
		if got := r.Pause(); got != tt.want {
			t.Errorf("%s: everybody pauses for %s, want %s (%+v)", tt.name, got, tt.want, r)
		}
	}
	r := ReadRefusal(noon, 529, header(after, "7"), nil)
	if r.Pause() != 0 || r.RetryAfter == 0 {
		t.Errorf("an overloaded provider is taken for an exhausted limit: %+v", r)
	}
}

// TestRefusalsSpeakTheDialectOfTheirCaller: another one cannot be classified by its SDK, and a wait
// of 0 makes it try three times at once.
func TestRefusalsSpeakTheDialectOfTheirCaller(t *testing.T) {
	for format, want := range map[Format]string{
		OpenAI: `{"error":{"code":"rate_limit_exceeded","message":"no","param":null,` +
			`"type":"rate_limit_error"}}`,
		Anthropic: `{"error":{"message":"no","type":"rate_limit_error"},"type":"error"}`,
		Gemini: `{"error":{"code":429,"details":[{"@type":"type.googleapis.com/google.rpc.RetryInfo",` +
			`"retryDelay":"1.5s"}],"message":"no","status":"RESOURCE_EXHAUSTED"}}`,
		Bedrock: `{"message":"no"}`,
	} {
		status, h, body := format.Refuse(Denial{Message: "no", RetryAfter: 1500 * time.Millisecond})
		if status != 429 || string(body) != want || h.Get("Retry-After") != "2" ||
			h.Get("Retry-After-Ms") != "1500" || h.Get("X-Should-Retry") != "" {
			t.Errorf("%s: got %d %v\n%s, want\n%s", format, status, h, body, want)
		}
		// What we say is understood by a gateway behind us.
		if r := ReadRefusal(noon, status, h, body); r.Pause() != 1500*time.Millisecond {
			t.Errorf("%s: our own refusal is read as %+v", format, r)
		}
	}
	for name, tt := range map[string]struct {
		denial Denial
		status int
		after  string
		final  string
	}{
		"no wait known":    {Denial{}, 429, "1", ""},
		"a long wait":      {Denial{RetryAfter: time.Hour}, 429, "3600", "false"},
		"said to be final": {Denial{RetryAfter: time.Second, Final: true}, 429, "1", "false"},
		"never fits":       {Denial{Reason: NeverFits, RetryAfter: time.Second}, 400, "", "false"},
		"too long":         {Denial{Reason: TooLong}, 413, "", "false"},
		"unavailable":      {Denial{Reason: Unavailable}, 503, "1", ""},
		"unknown caller":   {Denial{Reason: Unauthorized}, 401, "", "false"},
	} {
		status, h, body := Anthropic.Refuse(tt.denial)
		if status != tt.status || h.Get("Retry-After") != tt.after ||
			h.Get("X-Should-Retry") != tt.final ||
			!json.Valid(body) {
			t.Errorf("%s: got %d %v %s, want %d, %q, %q", name, status, h, body, tt.status, tt.after,
				tt.final)
		}
	}
}

func TestLimitsAreToldInEachDialect(t *testing.T) {
	limit := Limit{Name: "input_tokens", Amount: 1000, Remaining: 20, Reset: 90 * time.Second}
	for _, format := range []Format{OpenAI, Anthropic} {
		h := make(http.Header)
		format.WriteLimits(h, noon, limit)
		got := ReadLimits(noon, h)
		if len(got) != 1 || got[0].Name != "input-tokens" || got[0].Amount != 1000 ||
			got[0].Remaining != 20 || got[0].Reset != 90*time.Second || got[0].Exhausted() {
			t.Errorf("%s: %v is read as %v", format, h, got)
		}
	}
}

// TestCallersKeysStayHere: a provider gets its own, and none that were meant for others.
func TestCallersKeysStayHere(t *testing.T) {
	for _, name := range []string{
		"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key", "Xi-Api-Key", "?key",
	} {
		r, err := http.NewRequest(http.MethodPost, "http://127.0.0.1/v1/messages?beta=true", nil)
		if err != nil {
			t.Fatal(err)
		}
		value := "secret"
		switch name {
		case "Authorization":
			value = "bearer secret"
			r.Header.Set(name, value)
		case "?key":
			r.URL.RawQuery += "&key=secret"
		default:
			r.Header.Set(name, value)
		}
		got := TakeKey(r.Header, r.URL)
		if got != "secret" || len(r.Header) != 0 || r.URL.RawQuery != "beta=true" {
			t.Errorf("%s: the key is %q, and %v %s are left", name, got, r.Header, r.URL)
		}
		provider(t, "anthropic").Authorize(r, "ours")
		if len(r.Header) != 1 || r.Header.Get("X-Api-Key") != "ours" {
			t.Errorf("the provider gets %v", r.Header)
		}
	}
}

// TestHider: a caller that has not asked for a usage does not get an event without choices, which
// many would index; every other byte stays.
func TestHider(t *testing.T) {
	const (
		first = `data: {"choices":[],"prompt_filter_results":[]}` + "\n\n"
		last  = `data: {"choices":[],"usage":{"prompt_tokens":1}}` + "\n\n"
		both  = `data: {"choices":[{"delta":{}}],"usage":{}}` + "\n\n" // which is needed
	)
	long := `data: {"x":"` + strings.Repeat("x", maxHeld) + `","choices":[],"usage":{}}` + "\n\n"
	for _, tt := range []struct{ in, want string }{
		{
			first + `data: {"a":1,"choices":[{}], "usage" : null}` + "\n\n" + last + "data: [DONE]\n\n",
			first + `data: {"a":1,"choices":[{}]}` + "\n\ndata: [DONE]\n\n",
		},
		{
			": ping\ndata: {\"choices\":[{}],\"usage\":null,\"b\":2}\r\n\r\n" +
				strings.ReplaceAll(last, "\n", "\r\n"),
			": ping\ndata: {\"choices\":[{}],\"b\":2}\r\n\r\n",
		},
		{both, both},
		{long + last, long}, // it passes as it comes
		{`{"usage":null}`, `{"usage":null}`},
		{"data: cut off", "data: cut off"},
	} {
		for _, n := range []int{1, 5, len(tt.in)} {
			if got := hide(tt.in, n); got != tt.want {
				t.Errorf("in pieces of %d, %.200q becomes\n%.200q, want\n%.200q", n, tt.in, got, tt.want)
			}
		}
	}
}

func hide(in string, n int) string {
	var h Hider
	var out []byte
	for len(in) > 0 {
		piece := in[:min(n, len(in))]
		out = h.Hide(out, []byte(piece))
		in = in[len(piece):]
	}
	return string(h.Flush(out))
}

// FuzzRefusal: no answer makes anybody pause for longer than allowed.
func FuzzRefusal(f *testing.F) {
	f.Add("7", "1000", "6m0s",
		`{"error":{"details":[{"retryDelay":"46s"}],"message":"Limit 3, Requested 4"}}`)
	f.Add("Tue, 01 Dec 2026 12:00:30 GMT", "", "2026-12-01T12:00:09Z", `[{"error":"limit"}]`)
	f.Fuzz(func(t *testing.T, after, millis, reset, body string) {
		h := header("Retry-After", after, "Retry-After-Ms", millis, "X-Ratelimit-Remaining-Tokens", "0",
			"X-Ratelimit-Reset-Tokens", reset, "Date", reset)
		if got := ReadRefusal(noon, 429, h, []byte(body)).Pause(); got < 0 || got > MaxPause {
			t.Fatalf("everybody pauses for %s", got)
		}
	})
}

// FuzzHider: a stream without usage is not changed, and one that is cut otherwise is hidden alike.
func FuzzHider(f *testing.F) {
	f.Add("data: {\"choices\":[{}],\"usage\":null}\n\ndata: {\"choices\":[],\"usage\":{}}\n\n",
		uint8(3))
	f.Add("data: {\"\\u0075sage\":null,\"x\":\"\\\"usage\\\"\"}\n\n", uint8(3))
	f.Fuzz(func(t *testing.T, in string, n uint8) {
		out := hide(in, int(n)+1)
		if len(in) < maxHeld && out != hide(in, len(in)+1) {
			t.Fatalf("%q is hidden otherwise in pieces of %d", in, int(n)+1)
		}
		if !strings.Contains(in, `"usage"`) && in != out {
			t.Fatalf("%q becomes %q", in, out)
		}
	})
}
