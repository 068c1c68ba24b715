package gateway_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// What callers' libraries, and the proxies between them and a gateway, do to calls.

// TestJavaOffersAnotherProtocol with each call to a plain address. It was taken for a websocket:
// chats were refused, and responses were not charged.
func TestJavaOffersAnotherProtocol(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Input: 100, Output: 50}))
	d := w.door()
	for i, path := range []string{chat, "/v1/responses"} {
		resp, text := d.call(path, `{"model":"m","max_tokens":100}`, "Upgrade: h2c",
			"Connection: Upgrade, HTTP2-Settings", "HTTP2-Settings: AAEAAEAA")
		if resp.StatusCode != 200 {
			t.Fatalf("%s: got %s %s", path, resp.Status, text)
		}
		w.wantSpent(int64(i+1), int64(i+1)*150)
		sent := w.provider.Requests()[i]
		if sent.Header.Get("Upgrade") != "" || sent.Header.Get("Http2-Settings") != "" {
			t.Errorf("%s: the provider got %v", path, sent.Header)
		}
	}
}

// TestPackedCallsAreRead: agents pack long ones. Nobody saw then what they cost, and providers that
// do not unpack calls refused them.
func TestPackedCallsAreRead(t *testing.T) {
	const call = `{"model":"m","max_tokens":100,"messages":[{"content":"hello"}]}`
	w := newWorld(t, provider.Config{})
	d := w.door(func(c *gateway.Config) { c.MaxBody = 10_000 })
	for encoding, pack := range map[string]func(io.Writer) io.WriteCloser{
		"gzip":    func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) },
		"deflate": func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) },
		"zstd": func(w io.Writer) io.WriteCloser {
			z, err := zstd.NewWriter(w)
			if err != nil {
				t.Fatal(err)
			}
			return z
		},
	} {
		packed := func(text string) string {
			var b bytes.Buffer
			z := pack(&b)
			_, _ = io.WriteString(z, text)
			if err := z.Close(); err != nil {
				t.Fatal(err)
			}
			return b.String()
		}
		with := "Content-Encoding: " + encoding
		if resp, text := d.call(chat, packed(call), with); resp.StatusCode != 200 {
			t.Fatalf("%s: got %s %s", encoding, resp.Status, text)
		}
		all := w.provider.Requests()
		if sent := all[len(all)-1]; string(sent.Body) != call || sent.Model != "m" ||
			sent.Header.Get("Content-Encoding") != "" {
			t.Errorf("%s: the provider got %q with %v", encoding, sent.Body, sent.Header)
		}
		for body, want := range map[string]int{
			packed(strings.Repeat(" ", 10_001)): 413, call: 400, packed(call)[:40]: 400,
		} {
			if resp, text := d.call(chat, body, with); resp.StatusCode != want {
				t.Errorf("%s of %d bytes: got %s %s, want %d", encoding, len(body), resp.Status, text, want)
			}
		}
	}
}

// TestBaseURLsMeet, whoever of the two has the version in theirs, and a slash at its end.
func TestBaseURLsMeet(t *testing.T) {
	w := newWorld(t, provider.Config{})
	for _, tt := range []struct{ base, call, want string }{
		{"", "/v1/chat/completions", "/v1/chat/completions"},
		{"/v1", "/v1/chat/completions", "/v1/chat/completions"},
		{"/v1/", "/chat/completions", "/v1/chat/completions"},
		{"/api/v1", "//v1/chat/completions?a=b", "/api/v1/chat/completions?a=b"},
		{"/openai", "/openai/engines/m%2Fn/completions", "/openai/engines/m%2Fn/completions"},
		{"/v1", "/v10/chat/completions", "/v1/v10/chat/completions"},
	} {
		w.upstream.Path = tt.base
		resp, text := w.door().call(tt.call, `{"model":"m"}`)
		all := w.provider.Requests()
		if got := all[len(all)-1].Path; got != tt.want {
			t.Errorf("%s behind %q: the provider got %s, want %s, and said %s %s", tt.call, tt.base, got,
				tt.want, resp.Status, text)
		}
	}
}

// TestNoProxyIsMentioned: a provider behind Cloudflare refuses calls that have come through it
// before, and one that is asked whether it wants the body kept each call waiting for a second.
func TestNoProxyIsMentioned(t *testing.T) {
	w := newWorld(t, provider.Config{})
	resp, text := w.door().call(chat, `{"model":"m"}`, "Cf-Ray: x", "Cf-Connecting-Ip: 10.0.0.1",
		"Cdn-Loop: cloudflare", "True-Client-Ip: 10.0.0.1", "X-Real-Ip: 10.0.0.1",
		"X-Forwarded-Port: 443", "Expect: 100-continue", "Cf-Aig-Authorization: Bearer x")
	if resp.StatusCode != 200 {
		t.Fatalf("got %s %s", resp.Status, text)
	}
	sent := w.provider.Requests()[0].Header
	said := fmt.Sprint(sent)
	if strings.Contains(said, "10.0.0.1") || strings.Contains(said, "loudflare") ||
		sent.Get("Cf-Ray")+sent.Get("X-Forwarded-Port")+sent.Get("Expect") != "" {
		t.Errorf("the provider got %v", sent)
	}
	if sent.Get("Cf-Aig-Authorization") == "" {
		t.Error("what is for Cloudflare's own gateway is gone")
	}
}

// TestAnswersLeadBack: SDKs go on to the address that a provider names, to which a caller may have
// neither a way nor a key, and try for ever.
func TestAnswersLeadBack(t *testing.T) {
	w := newWorld(t, provider.Config{})
	var here string
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Goog-Upload-URL", here+"/upload/v1beta/files?upload_id=1")
		w.Header().Set("Location", "http://elsewhere/x")
		if r.Header.Get("Accept-Encoding") == "gzip" {
			t.Error("the answer may be packed")
		}
		fmt.Fprintf(w, `{"id":"1","results_url":"%s/v1/messages/batches/1/results"}`, here)
	}))
	defer upstream.Close()
	here = upstream.URL
	w.upstream, _ = url.Parse(here)
	for _, tt := range []struct{ proxy, at string }{
		{"X-Other: x", ""}, {"X-Forwarded-Proto: https", "https"},
	} {
		d := w.door(of("anthropic"))
		resp, text := d.call("/v1/messages/batches/1", "", "Accept-Encoding: gzip", tt.proxy)
		at := d.url
		if tt.at != "" {
			at = tt.at + strings.TrimPrefix(at, "http")
		}
		if got := resp.Header.Get("X-Goog-Upload-Url"); got != at+"/upload/v1beta/files?upload_id=1" {
			t.Errorf("an upload goes on at %s", got)
		}
		if got := resp.Header.Get("Location"); got != "http://elsewhere/x" {
			t.Errorf("somebody else's address has become %s", got)
		}
		if !strings.Contains(text, `"`+at+`/v1/messages/batches/1/results"`) {
			t.Errorf("the results are said to be in %s", text)
		}
	}
}

// TestPagesMayReadRefusals: a browser hid them from a page of another origin, whose user read that
// the network had failed.
func TestPagesMayReadRefusals(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(maxWait(0))
	d.empty()
	for path, want := range map[string]int{chat: 429, "/v1/new": 404} {
		resp, _ := d.call(path, `{"model":"m","max_tokens":100}`, "Origin: http://app")
		if allowed := resp.Header["Access-Control-Allow-Origin"]; resp.StatusCode != want ||
			len(allowed) != 1 || allowed[0] != "*" {
			t.Errorf("%s: got %s %v", path, resp.Status, resp.Header)
		}
	}
}

// TestAnUnreadableWaitIsRefused: it was passed over, and the call waited for a minute.
func TestAnUnreadableWaitIsRefused(t *testing.T) {
	d := newWorld(t, provider.Config{}).door()
	resp, text := d.call(chat, `{"model":"m"}`, gateway.WaitHeader+": 10 s")
	if resp.StatusCode != 400 || !strings.Contains(text, "such as 10s") {
		t.Errorf("got %s %s", resp.Status, text)
	}
}
