package middleware_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/middleware"
)

func TestEveryHeaderValueHasItsOwnAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := middleware.Config{Key: middleware.Header("X-User"), FailOpen: true}
		h, long := limited(t, onePerMinute, config, true).Handler(ok), strings.Repeat("x", 1<<20)
		values := []string{"caf\xe9", "caf\xe8", "caf\uFFFD", "a\x00", "\x7f", long, long + "y"}
		for _, value := range values {
			for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
				r.Header.Set("X-User", value)
				if got := admissiontest.Serve(h, r).Code; got != want {
					t.Errorf("%.20q: got %d, want %d", value, got, want)
				}
			}
		}
	})
}
