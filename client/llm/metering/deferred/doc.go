// Package deferred tracks work that an LLM provider continues after the request that started it has
// ended: batch jobs, and background responses. The work stays reserved while a Tracker polls the
// provider. When it ends, a job leaves its queues and is charged the money of its results, and a
// response is settled with its final cost. Money is a job in the spend ledger (quote.go).
//
// A Tracker owns the polling goroutines and the table of unfinished work. It does not price usage:
// its only caller, package metering, supplies the costs.
//
// Invariants:
//   - Where possible, a reservation is stored in the cluster under an ID that any process can
//     derive from the provider's reply (id.go). The cluster accepts only the first settlement of an
//     ID, so work is charged once, regardless of which process sees it end and how often.
//   - The derivation of these IDs never changes, because gateways of different releases share them.
//   - The number of polling goroutines and the lifetime of each are bounded.
//
// The Go API of this package may change in any release.
package deferred
