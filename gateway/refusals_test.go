package gateway_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// empty spends all tokens of the budget.
func (d *door) empty() {
	d.t.Helper()
	if err := d.limiter.WaitCost(d.t.Context(), map[string]int64{"tokens": tokensAnHour}); err != nil {
		d.t.Fatal(err)
	}
}

// TestRefusalsSpeakTheCallersDialect: SDKs cannot tell what another provider's error means, and try
// three times within a millisecond if the time to wait is 0.
func TestRefusalsSpeakTheCallersDialect(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(maxWait(0))
	d.empty()
	for path, want := range map[string]string{
		chat:                               `"code":"rate_limit_exceeded"`,
		"/v1/messages":                     `"type":"rate_limit_error"`,
		"/v1beta/models/m:generateContent": `"status":"RESOURCE_EXHAUSTED"`,
		"/model/m/converse":                `"message":`,
	} {
		resp, text := d.call(path, `{"model":"m","max_tokens":100}`)
		after, err := strconv.Atoi(resp.Header.Get("Retry-After"))
		if resp.StatusCode != http.StatusTooManyRequests || !strings.Contains(text, want) || err != nil ||
			after < 1 || after > 3700 || !json.Valid([]byte(text)) {
			t.Errorf("%s: got %s %v %s", path, resp.Status, resp.Header, text)
		}
	}
	if n := d.Gateway.Status().Refused; n != 4 {
		t.Errorf("%d refusals were counted, want 4", n)
	}
}

// TestCallersWaitAsLongAsTheySay, and no longer: balancers cut silent connections, the caller tries
// again, and the old one would still wait.
func TestCallersWaitAsLongAsTheySay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPipedWorld(t, provider.Config{}).door()
		d.empty()
		for says, longest := range map[string]time.Duration{
			gateway.WaitHeader + ": 50ms": 50 * time.Millisecond,
			gateway.WaitHeader + ": 0.05": 50 * time.Millisecond,
			"X-Stainless-Timeout: 1":      500 * time.Millisecond,
			"X-Server-Timeout: 1.05":      525 * time.Millisecond,
		} {
			began := time.Now()
			resp, text := d.call(chat, `{"model":"m","max_tokens":100}`, says)
			if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" ||
				time.Since(began) > longest {
				t.Errorf("%s: after %s got %s %s", says, time.Since(began), resp.Status, text)
			}
		}
	})
}

// TestWhoLeavesTheQueueFreesItsPlace at once.
func TestWhoLeavesTheQueueFreesItsPlace(t *testing.T) {
	w := newWorld(t, provider.Config{})
	d := w.door()
	d.empty()
	cancel := d.sendInBackground(chat, `{"model":"m","max_tokens":100}`)
	w.eventually(
		func() bool { return d.limiter.Status().Waiting == 1 && d.Gateway.Status().Waiting == 1 },
		func() string { return "nobody waits" })
	if cancel() == nil {
		t.Error("it was answered")
	}
	w.eventually(
		func() bool { return d.limiter.Status().Waiting == 0 && d.Gateway.Status().Open == 0 },
		func() string { return "its place is taken" })
	if n := len(w.provider.Requests()); n != 0 {
		t.Errorf("the provider was called %d times", n)
	}
}

// TestACapAboveTheLimitIsSent: it used to get a permanent 400.
func TestACapAboveTheLimitIsSent(t *testing.T) {
	w := newWorld(t, provider.Config{})
	if resp, text := w.door().call(chat, `{"model":"m","max_tokens":30001}`); resp.StatusCode != 200 {
		t.Errorf("got %s %s", resp.Status, text)
	}
}

// TestADeadProviderIsNoLimit, and nothing is charged for a call that it did not get.
func TestADeadProviderIsNoLimit(t *testing.T) {
	w := newWorld(t, provider.Config{})
	d := w.door(func(c *gateway.Config) { c.Base = refusing{errors.New("no route to the secret")} })
	resp, text := d.call("/v1/messages", `{"model":"m","max_tokens":100}`)
	if resp.StatusCode != 503 || !strings.Contains(text, "no response from the provider") ||
		strings.Contains(text, "secret") {
		t.Errorf("got %s %s", resp.Status, text)
	}
	w.wantSpent(0, 0)
}

// TestAMisspeltProviderIsNamed, and so is a key that nobody has given.
func TestAMisspeltProviderIsNamed(t *testing.T) {
	var log bytes.Buffer
	w := newWorld(t, always(provider.Answer{Status: 401, Body: "{}"}))
	first := w.door(func(c *gateway.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	for _, call := range []struct{ key, says string }{
		{"Authorization: Bearer x", ""}, {"X-Other: y", "send a key from the client"}, {"X-Other: y", ""},
	} {
		log.Reset()
		if resp, _ := first.call(chat, `{"model":"m"}`, call.key); resp.StatusCode != 401 {
			t.Errorf("got %s", resp.Status)
		}
		if got := log.String(); !strings.Contains(got, call.says) || (got == "") != (call.says == "") {
			t.Errorf("%q: the log says %s", call.key, got)
		}
	}
	d := w.door(func(c *gateway.Config) {
		c.Base = refusing{&net.DNSError{Name: "api.opnai.com", IsNotFound: true}}
	})
	if resp, text := d.call(chat, `{"model":"m"}`); resp.StatusCode != 503 ||
		!strings.Contains(text, "api.opnai.com") {
		t.Errorf("got %s %s", resp.Status, text)
	}
}

// refusing is a way to a provider that does not answer.
type refusing struct{ why error }

func (r refusing) RoundTrip(*http.Request) (*http.Response, error) { return nil, r.why }
