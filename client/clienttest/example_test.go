package clienttest_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// limited is what is tested here: a handler that answers only as many requests as the budget has.
func limited(api *client.Limiter) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch d, err := api.Decide(r.Context(), 1); {
		case err == nil && d.Allowed():
		case err == nil && d.Verdict == client.Denied:
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
}

// A handler is tested with each answer that it may get.
func Example() {
	coordinator := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: "requests", Amount: 100, Per: time.Minute},
	}})
	defer coordinator.Close()
	api, err := coordinator.Client().Limiter(context.Background(), "api")
	if err != nil {
		log.Fatal(err)
	}
	handler := limited(api)
	get := func() int {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		return w.Code
	}
	fmt.Println("within the limit:", get())
	coordinator.Exhaust("api")
	fmt.Println("others took the rest:", get())
	coordinator.Advance(time.Minute)
	fmt.Println("a minute later:", get())
	coordinator.Stop()
	coordinator.Advance(2 * time.Minute)
	fmt.Println("in an outage:", get())
	coordinator.Start()
	fmt.Println("after the outage:", get())
	// Output:
	// within the limit: 200
	// others took the rest: 429
	// a minute later: 200
	// in an outage: 503
	// after the outage: 200
}
