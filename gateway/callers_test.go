package gateway_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// TestKeysGoToTheProviderOnly: proxies dropped one credential and passed on the others.
func TestKeysGoToTheProviderOnly(t *testing.T) {
	all := []string{"Authorization: Bearer sk-bearer", "X-Api-Key: sk-x", "Api-Key: sk-api",
		"X-Goog-Api-Key: sk-goog", "Xi-Api-Key: sk-xi", "Cookie: sk-cookie", "X-Leased-Max-Wait: 1s"}
	for _, tt := range []struct {
		provider, key string
		send          []string
		want          string // the only credential that the provider gets
	}{
		{"openai", "", all, "Authorization: Bearer sk-bearer"},
		{"azure", "", all, "Api-Key: sk-api"},
		{"anthropic", "", all, "X-Api-Key: sk-x"},
		{"anthropic", "", all[:1], "Authorization: Bearer sk-bearer"}, // as its own agent signs in
		{"gemini", "", nil, "X-Goog-Api-Key: sk-query"},
		{"openai", "", all[1:2], "Authorization: Bearer sk-x"},
		{"openai", "sk-ours", all, "Authorization: Bearer sk-ours"},
		{"anthropic", "sk-ours", all, "X-Api-Key: sk-ours"},
	} {
		w := newWorld(t, provider.Config{})
		d := w.door(of(tt.provider), withKey(tt.key))
		d.call(chat+"?a=1&key=sk-query", `{"model":"m","metadata":{"user":"u"}}`, tt.send...)
		sent := w.provider.Requests()[0]
		var got []string
		for name, values := range sent.Header {
			text := strings.Join(values, ",")
			if strings.Contains(text, "sk-") || strings.Contains(name, "Leased") {
				got = append(got, name+": "+text)
			}
		}
		if len(got) != 1 || got[0] != tt.want || strings.Contains(sent.Path, "sk-") {
			t.Errorf("%s: the provider got %q at %s, want %q", tt.provider, got, sent.Path, tt.want)
		}
		if name := sent.Header.Get("X-Forwarded-For"); name != "" {
			t.Errorf("the provider got the caller's address, %s", name)
		}
	}
}

// TestTheProvidersKeyDoesNotComeBack: a redirect has echoed it, and nobody follows one with it.
func TestTheProvidersKeyDoesNotComeBack(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Status: 307, Header: http.Header{
		"Location": {"http://127.0.0.1/?key=sk-ours"}, "X-Echo": {"Bearer sk-ours"},
		"Authorization": {"Bearer x"}, "X-Other": {"y"}, "X-Leased-Other": {"z"},
	}}))
	resp, _ := w.door(withKey("sk-ours")).call(chat, `{"model":"m"}`)
	if text := fmt.Sprint(resp.Header); resp.StatusCode != 307 || strings.Contains(text, "sk-ours") ||
		strings.Contains(text, "Bearer") || strings.Contains(text, "Leased") ||
		resp.Header.Get("X-Other") != "y" {
		t.Errorf("got %s %s", resp.Status, text)
	}
	if n := len(w.provider.Requests()); n != 1 {
		t.Errorf("the provider was called %d times", n)
	}
}

// TestEachHasItsOwnAccount, and one who does not say who he is has one, too: an administrator's key
// once went past all limits.
func TestEachHasItsOwnAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const small = `{"model":"gpt-4o","max_tokens":100}`
		const large = `{"model":"gpt-4o","max_tokens":29000}`
		for _, tt := range []struct {
			each, path       string
			one, same, other []string
		}{
			{"key", chat, []string{"Authorization: Bearer sk-1"}, []string{"X-Api-Key: sk-1"},
				[]string{"Authorization: Bearer sk-2"}},
			{"key", chat, nil, []string{"X-Other: x"}, []string{"Authorization: Bearer sk-2"}},
			{"header:x-team", chat, []string{"X-Team: red"}, []string{"X-Team: red", "X-Api-Key: y"},
				[]string{"X-Team: blue"}},
			{"header:x-team", chat, nil, []string{"X-Team: a\tb"}, []string{"X-Team: blue"}},
		} {
			var log bytes.Buffer
			w := newPipedWorld(t, always(provider.Answer{Input: 10_000, Output: 10_000}), keyed)
			d := w.door(each(tt.each), func(c *gateway.Config) {
				c.MaxWait = 0
				c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			})
			for _, call := range []struct {
				body    string
				headers []string
				want    int
			}{{small, tt.one, 200}, {large, tt.same, 429}, {large, tt.other, 200}} {
				if resp, text := d.call(tt.path, call.body, call.headers...); resp.StatusCode != call.want {
					t.Errorf("%s: %q got %s %s, want %d", tt.each, call.headers, resp.Status, text, call.want)
				}
			}
			if strings.Contains(log.String(), "sk-") {
				t.Errorf("the log has a key: %s", &log)
			}
			for _, r := range w.provider.Requests() {
				if r.Header.Get("X-Team") != "" {
					t.Error("the provider is told of a team")
				}
			}
		}
	})
}

// TestEachModelHasItsOwnAccount, wherever its name is.
func TestEachModelHasItsOwnAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, always(provider.Answer{Input: 10_000, Output: 10_000}), keyed)
		d := w.door(each("model"), maxWait(0))
		for _, call := range []struct {
			path, body string
			want       int
		}{
			{chat, `{"messages":[],"model":"gpt-4o-2024-08-06","max_tokens":9}`, 200},
			{"/openai/deployments/gpt-4o/chat/completions", `{"max_tokens":29000}`, 429},
			{"/v1beta/models/gpt-4o:generateContent", `{"generationConfig":{"maxOutputTokens":29000}}`, 429},
			{chat, `{"messages":[],"model":"o3","max_tokens":29000}`, 200},
			{chat, `{"messages":[],"max_tokens":29000}`, 200}, // is said to be unknown
		} {
			if resp, text := d.call(call.path, call.body); resp.StatusCode != call.want {
				t.Errorf("%s %s: got %s %s, want %d", call.path, call.body, resp.Status, text, call.want)
			}
		}
	})
}

// TestSignedCallsAreRefusedWithTheReason: the signature covers the gateway's address.
func TestSignedCallsAreRefusedWithTheReason(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(of("bedrock"))
	resp, text := d.call("/model/m/converse", "{}", "Authorization: AWS4-HMAC-SHA256 Credential=x")
	if resp.StatusCode != 401 || !strings.Contains(text, "use a Bedrock API key") {
		t.Errorf("got %s %s", resp.Status, text)
	}
}

func TestParseEach(t *testing.T) {
	for text, want := range map[string]string{
		"key": "key", "model": "model", "header:x-team": "header:X-Team",
		"org=header:x-org, user=key,model=model": "org=header:X-Org,user=key,model=model",
	} {
		if got, err := gateway.ParseEach(text); err != nil || got.String() != want {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
	for _, text := range []string{
		"", "team", "header", "header:", "header:a b", "key:x", "header:ä",
		"{org}/{team}", "org=", "=key", "org=key,", "org=key,model", "org=key,org=model", "Org=key",
		"a}/{b=key", "a=key,b=key,c=key,d=key,e=key,f=key,g=key,h=key,i=key",
	} {
		if _, err := gateway.ParseEach(text); err == nil {
			t.Errorf("%q is allowed", text)
		}
	}
}

// TestTheGatewaySignsForBedrock, whatever its callers have signed: that covers host, path and body.
func TestTheGatewaySignsForBedrock(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Input: 100, Output: 50}))
	d := w.door(of("bedrock"), func(c *gateway.Config) {
		c.AWS = &gateway.AWS{Region: "eu-west-1", Service: "bedrock",
			Credentials: func() (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: "AKID", SecretAccessKey: "secret"}, nil
			}}
	})
	const path = "/model/us.m-v1%3A0/converse"
	for _, body := range []string{`{"messages":[]}`, ""} { // one that is charged, and one that is not
		resp, text := d.call(path, body, "Authorization: AWS4-HMAC-SHA256 Credential=x",
			"X-Amz-Date: 20200101T000000Z")
		if body != "" && resp.StatusCode != 200 {
			t.Errorf("got %s %s", resp.Status, text)
		}
	}
	for _, got := range w.provider.Requests() {
		signed := regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=AKID/\d{8}/eu-west-1/bedrock/` +
			`aws4_request, SignedHeaders=host;x-amz-date, Signature=[0-9a-f]{64}$`)
		if by := got.Header.Get("Authorization"); !signed.MatchString(by) || got.Path != path ||
			strings.HasPrefix(got.Header.Get("X-Amz-Date"), "2020") {
			t.Errorf("the provider got %s with %v", got.Path, got.Header)
		}
	}
	w.wantSpent(1, 150)
}
