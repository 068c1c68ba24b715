package page

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

var loads = regexp.MustCompile(`(?i)https?:|//[a-z]|\bsrc\s*=|@import|url\(|\bimport\b|` +
	`XMLHttp|WebSocket|\beval\b|innerHTML|insertAdjacent|document\.write`)

// TestPageLoadsNothing: the page names nothing elsewhere, makes no HTML of data, and its policy
// forbids both.
func TestPageLoadsNothing(t *testing.T) {
	if found := loads.FindString(pageHTML); found != "" {
		t.Errorf("the page has %q", found)
	}
	answer := httptest.NewRecorder()
	mux := http.NewServeMux()
	Site{}.Add(mux)
	mux.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil))
	got := answer.Header().Get("Content-Security-Policy")
	if !strings.HasPrefix(got, "default-src 'none'; style-src 'sha256-") ||
		strings.Contains(got, "unsafe") || strings.Contains(got, "*") {
		t.Errorf("policy: %s", got)
	}
}
