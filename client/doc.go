// Package client is the Go client for leased, a distributed rate limiter. A [Limiter] enforces a
// budget that a fleet of processes shares. A busy limiter decides from leased credits, without a
// network call. Other decisions, including most per-key ones, wait for a round trip to the cluster.
//
//	c, err := client.New([]string{"10.0.0.1:7101", "10.0.0.2:7101"}) // one per process
//	defer c.Close(ctx)                                               // returns unused credits
//	api, err := c.Limiter(ctx, "api")                                // one per budget
//
// [Limiter.Decide] admits or rejects a request now, as in an HTTP handler:
//
//	d, err := api.Decide(ctx, 1)
//	if err != nil || !d.Allowed() {
//		reject(d.RetryAfter) // d.Err() has the reason, d.Quota() the remaining credits
//	}
//
// [Limiter.Wait] blocks until the request is admitted or ctx is done:
//
//	err = api.Wait(ctx, 1)
//
// [Limiter.Reserve] waits for an estimated cost, which is settled afterwards:
//
//	llm, err := c.Limiter(ctx, "llm")
//	r, err := llm.Reserve(ctx, client.Cost{"tokens": 4000})
//	err = r.Settle(client.Cost{"tokens": used})
//
// Each key of a [KeyedLimiter] has its own limit, and the same methods:
//
//	users, err := c.Keyed(ctx, "users")
//	d, err = users.For("ann").Decide(ctx, 1)
//
// [Limiter] lists the variants of these three methods, and those for concurrency limits. Package
// middleware limits HTTP and gRPC requests, package clienttest runs a cluster inside a test, and
// package admin manages budgets.
package client
