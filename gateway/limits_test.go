package gateway_test

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// TestLargeBodies: agents send 12 MB in a turn, which other proxies answered with a 404.
func TestLargeBodies(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Input: 1100, Output: 5}))
	picture := `{"model":"m","max_tokens":9,"messages":[{"content":[{"type":"image_url",` +
		`"image_url":{"url":"data:image/png;base64,` + strings.Repeat("QUJD", 3<<20) + `"}}]}]}`
	d := w.door()
	for range 2 {
		if resp, text := d.call(chat, picture); resp.StatusCode != 200 {
			t.Fatalf("got %s %.300s", resp.Status, text)
		}
	}
	if got := string(w.provider.Requests()[1].Body); got != picture {
		t.Errorf("the provider got %d bytes, want %d", len(got), len(picture))
	}
	size := int64(len(picture))
	for name, tt := range map[string]struct {
		change func(*gateway.Config)
		status int
	}{
		"one":  {func(c *gateway.Config) { c.MaxBody = 12 << 20 }, 413},
		"all":  {func(c *gateway.Config) { c.MaxBody, c.MaxBodies = 12<<20, 12<<20 }, 413},
		"room": {func(c *gateway.Config) { c.MaxBody, c.MaxBodies = size, size }, 503},
	} {
		resp, text := w.door(tt.change).call("/v1/messages", picture)
		if resp.StatusCode != tt.status || !strings.Contains(text, `"type":"error"`) {
			t.Errorf("%s: got %s %.300s", name, resp.Status, text)
		}
	}
}

// TestOpenCallsAreBounded, and none stays open after a storm of faults.
func TestOpenCallsAreBounded(t *testing.T) {
	faults := 0
	w := newWorld(t, provider.Config{Answer: func(r provider.Request) provider.Answer {
		if r.Model == "slow" {
			return provider.Answer{Before: func(ctx context.Context, _ int) { <-ctx.Done() }}
		}
		faults++
		return []provider.Answer{{Status: 502}, {Ending: provider.Reset}, {Ending: provider.Cut},
			{NoUsage: true}, {Body: "{"}}[faults%5]
	}})
	d := w.door(func(c *gateway.Config) { c.MaxOpen = 1 })
	for range 25 {
		if resp, err := d.send(t.Context(), chat, stream); err == nil {
			_ = resp.Body.Close()
		}
		w.eventually(func() bool { return d.Gateway.Status().Open == 0 },
			func() string { return "a call is open after it has ended" })
	}
	cancel := d.sendInBackground(chat, `{"model":"slow"}`)
	w.eventually(func() bool { return d.Gateway.Status().Open == 1 },
		func() string { return "no call is open" })
	if resp, text := d.call(chat, `{"model":"m"}`); resp.StatusCode != 503 {
		t.Errorf("got %s %s", resp.Status, text)
	}
	if resp, _ := d.call("/-/leased/ready", ""); resp.StatusCode != 200 {
		t.Errorf("a full gateway is not ready: %s", resp.Status)
	}
	d.Stop()
	if resp, _ := d.call("/-/leased/ready", ""); resp.StatusCode != 503 {
		t.Errorf("a gateway that stops is ready: %s", resp.Status)
	}
	_ = cancel() // it was never answered
}

// TestValidate: everything that is wrong is told at once, by the names of the fields.
func TestValidate(t *testing.T) {
	c := gateway.DefaultConfig()
	c.Upstream = &url.URL{Scheme: "ftp", Host: "x"}
	c.MaxWait, c.MaxBody, c.MaxOpen = -1, 0, 0
	_, err := gateway.New(c)
	for _, field := range []string{
		"Upstream:", "Provider:", "Limiter,", "Client:", "MaxWait:", "MaxBody,", "MaxOpen:",
	} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
	for host, want := range map[string]string{
		"api.openai.com": "openai", "x.openai.azure.com": "azure", "api.anthropic.com": "anthropic",
		"bedrock-runtime.eu-west-1.amazonaws.com": "bedrock", "localhost:8000": "compatible",
		"europe-west1-aiplatform.googleapis.com": "vertex", "generativelanguage.googleapis.com": "gemini",
	} {
		if got := gateway.ProviderOf(&url.URL{Scheme: "https", Host: host}); got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
	}
}
