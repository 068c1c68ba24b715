// Package parts lets a limiter serve a short rate limit for minutes without the cluster.
//
// A part is a reusable credit: its holder may spend it once per period, for as long as the lease of
// the part lasts. The cluster charges the part to the limit's ordinary account during that time, so
// ordinary leases get whatever is not held as parts. The bound rests on five rules:
//
//   - P1 Charge. A part is granted only from available credits. While it counts, it takes one
//     credit from a sliding window, or one credit and its refill rate from a token bucket.
//   - P2 Reuse. A limiter spends a part again only after a period, extended by the clock drift.
//   - P3 Stop. A limiter stops using parts when their lease ends (R6, R7), and before it reports
//     their release (R8).
//   - P4 Wait. A released part counts until its holder could have reused it. Without a report of
//     that, or after an expiry, it counts for a period. So two holders never spend it within one.
//   - P5 Edit. An edit of the budget frees no part, and a limit that replaces another counts all
//     that the other's parts can admit. A lease is extended only within the current settings.
//
// The package has both sides of the protocol. Table is the replicated state, which the ledger owns.
// Pool and Demand are a limiter's state, which lease.Holder owns. Everything is pure: callers pass
// the time, and provide the locking.
//
// The Go API of this package may change in any release.
package parts
