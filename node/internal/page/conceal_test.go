package page

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/keyname"
)

func TestConceal(t *testing.T) {
	mux := http.NewServeMux()
	Site{}.Add(mux)
	for body, want := range map[string]int{"Bearer t0ken": http.StatusOK, " ": http.StatusBadRequest,
		strings.Repeat("t0ken", keyname.MaxSecret): http.StatusBadRequest} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/conceal",
			strings.NewReader(body)))
		if got := w.Body.String(); w.Code != want || strings.Contains(got, "t0ken") ||
			want == http.StatusOK && got != keyname.Conceal("t0ken") {
			t.Errorf("%.20q: got %d %s, want %d", body, w.Code, got, want)
		}
	}
}
