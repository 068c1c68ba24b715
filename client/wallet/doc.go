// Package wallet is the client side of the spend ledger (package spend).
//
// A Reporter belongs to one client. It queues what requests have cost, and sends that, with the
// asks of waiting requests, in one report at a time (reporter.go, plan.go). A Wallet is a limiter's
// account in it. Wallet.Reserve takes money from a prefetched hold if the account is busy
// (prefetch.go), and otherwise waits for a hold of its own (waiter.go). In an outage and in shadow
// mode, the limiter's Policy may admit a request without a hold.
//
// Invariants:
//   - The open reservations of a hold never exceed what the cluster keeps of it, unless the cluster
//     has refunded its headroom after a silence (spend.RequestTimeout).
//   - A hold admits requests only within its TTL, counted from the send of the attempt (R6, R7).
//   - A settled cost is in exactly one report, which is repeated until it is answered (R8).
//
// The Go API of this package may change in any release.
package wallet
