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

// A test uses the budget file of production. This one gives each tenant 100 requests a day, and its
// keys_file puts acme on a plan of 5,000 and blocks spammer.
func ExampleLoad() {
	coordinator, err := clienttest.Load("testdata/budgets.yaml")
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
	ctx := context.Background()
	tenants, err := coordinator.Client().Keyed(ctx, "tenants")
	if err != nil {
		log.Fatal(err)
	}
	for _, tenant := range []string{"acme", "newcomer", "spammer"} {
		d, err := tenants.For(tenant).Decide(ctx, 1)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(tenant, d.Allowed(), d.Quota().Limit)
	}
	// Output:
	// acme true 5000
	// newcomer true 100
	// spammer false 0
}
