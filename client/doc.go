// Package client is the Go client for leased, a distributed rate limiter. It enforces budgets
// (global rate limits, quotas and concurrency limits) that are shared by a fleet of processes.
//
// Most programs need only this part of the API:
//
//   - [New] connects to the cluster, and [Client.Close] returns unused credits.
//   - [Client.Limiter] opens a budget. [Client.Keyed] and [KeyedLimiter.For] serve per-key limits.
//   - [Limiter.Allow], [Limiter.Decide] and [Limiter.Wait] admit a request. See [Decision].
//   - [Decision.Quota] has the limit, the remaining credits and the reset time.
//   - [Limiter.Reserve] admits a request whose actual [Cost] is known only afterwards.
//   - [Limiter.AcquireSlot] and [Limiter.DecideSlot] enforce a concurrency limit.
//   - [Limiter.Admit] is the general form of these methods. See [Request].
//
// # Connecting
//
// A process needs one Client, and one Limiter for each budget that it uses:
//
//	c, err := client.New([]string{"10.0.0.1:7101", "10.0.0.2:7101", "10.0.0.3:7101"})
//	...
//	defer c.Close(context.Background())
//	llm, err := c.Limiter(ctx, "llm")
//
// A Limiter holds leases: credits that the cluster has already charged to the budget. Callers spend
// them locally, without a network round trip, so a slow cluster does not delay a decision and the
// fleet as a whole never admits more than the budget.
//
// # Allow, Decide and Wait
//
//	if d := llm.Allow(); !d.Allowed() { // returns immediately
//		return d.Err()
//	}
//	d, err := llm.Decide(ctx, 1) // takes at most one round trip
//	err = llm.Wait(ctx, 1)       // blocks until credits are available
//
// For a budget with several metrics, pass a Cost:
//
//	d := llm.AllowCost(client.Cost{"requests": 1, "tokens": 1200})
//
// For a concurrency limit (a limit of kind slots), acquire a slot and release it afterwards:
//
//	slot, err := jobs.AcquireSlot(ctx)
//	...
//	defer slot.Release()
//	work(slot.Lost()) // closed if the slot is lost before it is released
//
// For per-user, per-tenant or per-API-key limits, one KeyedLimiter serves all keys:
//
//	users, err := c.Keyed(ctx, "users")
//	...
//	d, err := users.For("user-42").Decide(r.Context(), 1)
//
// # Verdicts and errors
//
// A Decision explains why a request was not admitted:
//
//   - Denied: a limit has too few credits left. RetryAfter is the time until it has enough, or 0 if
//     that is unknown.
//   - Pending: the limiter is still requesting credits. Retry shortly, or use Decide.
//   - Unavailable: the cluster is not responding, so the remaining credits are unknown. A limiter
//     opened with FailOpen admits the request instead, outside the budget's guarantee, unless the
//     cause is overload (ErrOverloaded).
//   - TooLarge, Invalid, UnknownBudget, NotAllowed, Closed: retrying does not help.
//
// Decision.Err returns the same information as an error, for use with errors.Is. A request to the
// cluster that fails with ErrUnavailable may still have taken effect.
//
// # Request routing
//
// The first matching row decides how a request gets its credits:
//
//	request                                 path                   falls back to the queue
//	--------------------------------------  ---------------------  ---------------------------
//	holds nothing, and a lease covers it    fast path, no lock     when the lease is used up
//	holds nothing, may wait, and is for a   direct decision by     to wait for credits, in an
//	key without leases, waiters or debt,    the cluster, in one    outage, or if the cluster
//	or for a budget in strict mode          round trip             requires a lease
//	any other, including Allow, Reserve     the limiter's leases,  if it may wait and credits
//	and AcquireSlot                         under its lock         are missing
//
// A queued request waits until the limiter has leased more credits. AdmitAll routes each part in
// the same way, and sends its direct decisions together. Durable [Reservations] bypass the limiter:
// each is one request to the cluster.
//
// On every path of a limiter, one function applies the outage policy and shadow mode to a request
// that gets no credits. Only an outage becomes FailedOpen. Invalid, NotAllowed and Closed never
// become Shadowed.
//
// # Related packages
//
// Package admin manages budgets, members and backups. Package clienttest provides a cluster for
// testing programs that use this package. The deprecated names in this package forward to package
// admin or to the methods of [Key].
//
// # Shutdown
//
// Client.Close returns unused credits so that other processes can use them immediately. Credits
// that a process does not return stay charged until their window ends.
package client
