package gateway_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// TestWebPageCannotSpendProviderKey sends a POST for which a browser needs no preflight. The
// gateway used to add its key to it.
func TestWebPageCannotSpendProviderKey(t *testing.T) {
	for _, tt := range []struct {
		name, key, header string
		want              int
	}{
		{"page", "sk-ours", "Origin: https://page.example", http.StatusForbidden},
		{"allowed page", "sk-ours", "Origin: https://app.example", http.StatusOK},
		{"program behind a proxy", "sk-ours", "X-Forwarded-For: 203.0.113.9", http.StatusOK},
		{"page without the gateway's key", "", "Origin: https://page.example", http.StatusOK},
	} {
		w := newWorld(t, provider.Config{})
		d := w.door(withKey(tt.key), func(c *gateway.Config) {
			c.AllowedOrigins = []string{"https://app.example"}
		})
		resp, text := d.call(chat, `{"model":"m"}`, "Content-Type: text/plain", tt.header)
		rejected := len(w.provider.Requests()) == 0 && strings.Contains(text, "--allow-origin")
		if resp.StatusCode != tt.want || rejected != (tt.want == http.StatusForbidden) {
			t.Errorf("%s: got %s %s, want %d", tt.name, resp.Status, text, tt.want)
		}
	}
}

func TestAllowedOriginsAreValidated(t *testing.T) {
	err := gateway.Config{AllowedOrigins: []string{"app"}}.Validate()
	if err == nil || !strings.Contains(err.Error(), `AllowedOrigins: is "app"`) {
		t.Errorf("got %v", err)
	}
}
