package provider_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/provider"
)

func TestLedgerHasOnlyBilledRequests(t *testing.T) {
	p := provider.New(provider.Config{Answer: func(r provider.Request) provider.Answer {
		if r.Model == "failing" {
			return provider.Answer{Status: http.StatusServiceUnavailable}
		}
		return provider.Answer{Input: 1, CacheRead: 2, CacheWrite: 3, Output: 4}
	}})
	for _, model := range []string{"failing", "m"} {
		p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/messages",
			strings.NewReader(`{"model":"`+model+`"}`)))
	}
	want := []provider.LedgerEntry{{Model: "m", Input: 1, CacheRead: 2, CacheWrite: 3, Output: 4}}
	if got := p.Ledger(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
