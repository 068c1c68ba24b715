// Package lease is the client side of the protocol: what a process does with the credits that it
// has leased, and when it asks for more.
//
// The main type is Holder, the core of a limiter. It admits from live leases without any message,
// ends each lease before the cluster's window can be over, and plans the requests to the
// coordinator. It is pure: it has no clock, I/O or goroutine. Package client calls it under a
// mutex, and passes a Reading of the process's clocks to every call that depends on time.
//
// Safety rests on few places: Life and Reading (clock.go) decide how long a lease may be used,
// Holder.StartAttempt and Holder.Accept (request.go) from when its life counts, and limitState
// (limit.go) keeps what is left of each lease. These implement the rules R6 to R10.
//
// How many credits to lease and to return is up to prefetch.go and burst_reserve.go, which change
// no lease and only return amounts. A wrong amount costs requests or denies callers, but never
// admits too much.
//
// To learn the package, read the files in this order:
//
//   - protocol.go: the messages between a holder and the coordinator
//   - clock.go: readings of two clocks, and the life of a lease
//   - holder.go, offer.go, verdict.go: the holder, and how it decides an offer
//   - limit.go: the leases of one limit
//   - request.go, answer.go, denial.go: requests, their attempts and their answers
//   - plan.go, wake.go, waiters.go: what to ask for and to give back, and when
//   - policy.go, demand.go: what the holder knows of its callers
//   - prefetch.go, burst_reserve.go: how many credits to lease ahead
//   - balance.go, own_usage.go: what the holder knows of the account, and the quota that it reports
//   - renew.go, rtt.go, spent.go: how long a lease lasts, and reports of when it was spent
//   - regional.go, parts.go, parts_renew.go: serving through a network partition
//   - pacer.go: even spacing on token buckets with a small burst
//   - stock.go, peak_demand.go: the credits of long limits that a regional holder keeps
//   - session.go: keys that have no session
//   - slots.go: leases of slots, which are kept by heartbeats
//   - reserve.go, debt.go, pledge.go: reservations, which are settled when their cost is known
//   - refund_bucket.go: how reservations on a token bucket stay refundable
//   - pool.go, checkout.go, reclaim.go: the token pool, from which goroutines spend without a lock
//   - record.go, status.go: what a holder reports
//
// The Go API of this package may change in any release.
package lease
