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
//
// # Routing
//
// The cluster decides, and leased credits are a cache in front of it. A Limiter has a cache from
// the start, and a Key gets one when it is busy or needs a lease. A miss is an item of the client's
// one batch. A ticket keeps an item's place in the leader's queues, and a hold keeps its charge
// refundable. An update travels with the next batch, and no caller waits for it.
//
//	request                 first              otherwise                     in an outage
//	----------------------  -----------------  ----------------------------  -------------------
//	Allow, TrySlot          cache              a known denial, or Pending    policy
//	Decide                  cache              a recent denial, or an item   policy
//	Wait                    cache              an item with a ticket         waits, then policy
//	Reserve, Meter          cache              an item with a hold           as Decide or Wait
//	a Key's slot            cache              an item with a hold           as Decide or Wait
//	a Limiter's slot        cache              a lease request               as Decide or Wait
//	AdmitAll                each part's cache  one item for the other parts  policy of each part
//	Settle, Release         cache, if from it  an update                     sent afterwards
//	Record, an overrun      cache              an update, which adds debt    sent afterwards
//	an agent's named hold   -                  an item with a hold           cache, then policy
//	Reservations (durable)  -                  its own RPC                   retries
//	money of an LLM call    the wallet's hold  a spend report                policy
//
// The cache also serves in an outage, while its leases last. It denies a cost that exceeds a whole
// limit, and the callers of a large, overloaded token bucket or sliding window that do not wait for
// credits. No caller takes cached credits that an earlier waiter of its account needs. An agent's
// wait that has an ID uses the cache on its first attempt, and is a named hold otherwise.
//
// A caller that may block waits for a lease request of its cache, instead of an item, if:
//
//   - a token bucket's burst is so small that it is paced;
//   - the budget is regional, and the client has the option [Regional];
//   - it reserves on a budget with a token bucket, whose refunds shrink over time, unless it has a
//     named hold and every bucket takes a minute or longer to fill;
//   - it holds a Limiter's slot, and is neither a named hold nor one of several parts;
//   - its cost fits only with the credits of its own cache, or those may have caused a denial;
//   - it has a hold, or its budget has slots or sharing, before cluster version 10;
//   - it is a part of [AdmitAll] that belongs to another Client than the item does;
//   - the cluster refuses the session or the item, or the item is repeatedly late or outdated.
//
// Every result follows one order: identity, block, limit, outage policy, shadow mode. So shadow
// mode admits a request with an invalid key, but not one with a blocked key.
package client
