package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// connect returns a client of a cluster that has the budgets of the examples. In its place, a
// program has
//
//	client.New([]string{"10.0.0.1:7101", "10.0.0.2:7101", "10.0.0.3:7101"})
func connect() (c *client.Client, done func()) {
	cluster := clienttest.NewCoordinator(
		budget.Budget{Name: "api", Limits: []budget.Limit{
			{Metric: "requests", Amount: 3, Per: time.Minute}}},
		budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "requests", Amount: 10, Per: time.Minute},
			{Metric: "tokens", Amount: 5000, Per: time.Minute}}},
		budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Amount: 2, Per: time.Minute}}},
		budget.Budget{Name: "jobs", Limits: []budget.Limit{
			{Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: 30 * time.Second}}},
	)
	return cluster.Client(), cluster.Close
}

// A process has one client, and one limiter for each budget. Here package clienttest supplies the
// client, which a program gets from New.
func Example() {
	ctx := context.Background()
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: "requests", Amount: 100, Per: time.Minute}}})
	defer cluster.Close()
	c := cluster.Client() // client.New([]string{"10.0.0.1:7101", "10.0.0.2:7101"})
	api, err := c.Limiter(ctx, "api")
	if err != nil {
		log.Fatal(err)
	}
	d, err := api.Decide(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(d.Allowed(), d.Quota().Remaining)
	// Output: true 99
}

// New does not block: the client connects when it is first used.
func ExampleNew() {
	c, err := client.New([]string{"127.0.0.1:7101"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(c.Close(context.Background()))
	// Output: <nil>
}

// Decide admits or rejects a request now. The budget allows three requests a minute.
func ExampleLimiter_Decide() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	api, err := c.Limiter(ctx, "api")
	if err != nil {
		log.Fatal(err)
	}
	for range 4 {
		d, err := api.Decide(ctx, 1)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(d.Verdict)
	}
	// Output:
	// allowed
	// allowed
	// allowed
	// denied
}

// Allow never waits, so it suits work that can be dropped.
func ExampleLimiter_Allow() {
	c, done := connect()
	defer done()
	api, err := c.Limiter(context.Background(), "api")
	if err != nil {
		log.Fatal(err)
	}
	if api.Allow().Allowed() {
		fmt.Println("go ahead")
	}
	// Output: go ahead
}

// Costs name the budget's metrics. All of a cost is admitted, or nothing of it.
func ExampleLimiter_DecideCost() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	llm, err := c.Limiter(ctx, "llm")
	if err != nil {
		log.Fatal(err)
	}
	for _, tokens := range []int64{4000, 2000, 6000} {
		d, err := llm.DecideCost(ctx, client.Cost{"requests": 1, "tokens": tokens})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(tokens, "tokens:", d.Verdict)
	}
	// Output:
	// 4000 tokens: allowed
	// 2000 tokens: denied
	// 6000 tokens: too large
}

// Wait is for work that has to be done sometime. Here its context ends before the next window.
func ExampleLimiter_Wait() {
	c, done := connect()
	defer done()
	api, err := c.Limiter(context.Background(), "api")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(api.Wait(context.Background(), 3))
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	fmt.Println(errors.Is(api.Wait(ctx, 1), context.DeadlineExceeded))
	// Output:
	// <nil>
	// true
}

// Reserve charges an estimate, and Settle refunds what the work has not used.
func ExampleLimiter_Reserve() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	llm, err := c.Limiter(ctx, "llm") // 5,000 tokens a minute
	if err != nil {
		log.Fatal(err)
	}
	for range 2 {
		r, err := llm.Reserve(ctx, client.Cost{"requests": 1, "tokens": 4000})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("settled:", r.Settle(client.Cost{"tokens": 500}))
	}
	// Output:
	// settled: <nil>
	// settled: <nil>
}

// With FailFast, Wait does not block until a deadline that it cannot meet.
func ExampleFailFast() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, done := connect()
	defer done()
	api, err := c.Limiter(ctx, "api", client.FailFast())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(api.Wait(ctx, 3))
	if denied, ok := errors.AsType[*client.DeniedError](api.Wait(ctx, 1)); ok {
		fmt.Println("retry after", denied.RetryAfter.Round(time.Minute))
	}
	// Output:
	// <nil>
	// retry after 1m0s
}

// A slot is held while the work is done. There is one here, so the second process gets none.
func ExampleLimiter_AcquireSlot() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	jobs, err := c.Limiter(ctx, "jobs")
	if err != nil {
		log.Fatal(err)
	}
	slot, err := jobs.AcquireSlot(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer slot.Release()
	select {
	case <-slot.Lost():
		fmt.Println("others may have the slot: stop")
	default:
		fmt.Println("work")
	}
	// Output: work
}

// Admit takes the wait policy and what to hold as arguments.
func ExampleLimiter_Admit() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	llm, err := c.Limiter(ctx, "llm")
	if err != nil {
		log.Fatal(err)
	}
	request := client.Request{
		Cost: client.Cost{"requests": 1, "tokens": 3000},
		Wait: client.WaitForDecision, // a batch job would use WaitForCredits
		Hold: client.HoldReservation,
	}
	for range 2 {
		res, err := llm.Admit(ctx, request)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(res.Verdict)
		if !res.Allowed() {
			continue
		}
		if err := res.Reservation.Settle(client.Cost{"tokens": 2500}); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// allowed
	// denied
}

// Every decision has the values for RateLimit headers.
func ExampleDecision_Quota() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	users, err := c.Keyed(ctx, "users")
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		d, err := users.For("ann").Decide(ctx, 1)
		if err != nil {
			log.Fatal(err)
		}
		q := d.Quota()
		fmt.Println(d.Verdict, q.Limit, q.Remaining, q.Reset.Round(time.Minute))
	}
	// Output:
	// allowed 2 1 1m0s
	// allowed 2 0 1m0s
	// denied 2 0 1m0s
}

// Each user has a limit. The first request of a user is served, too.
func ExampleKeyedLimiter_For() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	users, err := c.Keyed(ctx, "users")
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range []string{"ann", "ann", "ann", "bob"} {
		d, err := users.For(name).Decide(ctx, 1)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(name, d.Verdict)
	}
	// Output:
	// ann allowed
	// ann allowed
	// ann denied
	// bob allowed
}

// A refusal says which limit it was, and when to try again.
func ExampleDeniedError() {
	ctx := context.Background()
	c, done := connect()
	defer done()
	api, err := c.Limiter(ctx, "api")
	if err != nil {
		log.Fatal(err)
	}
	if err := api.Wait(ctx, 3); err != nil {
		log.Fatal(err)
	}
	d, err := api.Decide(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	if denied, ok := errors.AsType[*client.DeniedError](d.Err()); ok {
		fmt.Println(denied.Metric, denied.Left, denied.RetryAfter.Round(time.Minute))
	}
	// Output: requests 0 1m0s
}

// A program that must start also without a coordinator admits a few requests by itself until there
// is one.
func ExampleInBackground() {
	cluster := clienttest.NewCoordinator()
	defer cluster.Close()
	cluster.Stop() // an outage
	api, err := cluster.Client().Limiter(context.Background(), "api", client.InBackground(),
		client.FailOpenWithin(budget.Limit{Metric: "requests", Amount: 2, Per: time.Minute}))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(api.Allow().Verdict, api.Allow().Verdict, api.Allow().Verdict)
	// Output: failed open failed open unavailable
}
