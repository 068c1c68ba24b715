package provider

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestLedgerHasOnlyBilledRequests(t *testing.T) {
	p := New(Config{Answer: func(r Request) Answer {
		if r.Model == "failing" {
			return Answer{Status: http.StatusServiceUnavailable}
		}
		return Answer{Input: 1, CacheRead: 2, CacheWrite: 3, Output: 4}
	}})
	for _, model := range []string{"failing", "m"} {
		p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/messages",
			strings.NewReader(`{"model":"`+model+`"}`)))
	}
	want := []LedgerEntry{{Model: "m", Input: 1, CacheRead: 2, CacheWrite: 3, Output: 4}}
	if got := p.Ledger(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
