// Package deferred tracks work that an LLM provider continues after the request that started it has
// ended: batch jobs and background responses. Its only caller, package metering, admits the work
// and supplies its prices.
//
// The cluster has one record of each piece of work (record.go). It is a job in the spend ledger,
// under an ID that any process can derive from the provider's reply. The record holds the money,
// and its note names the holds of all other metrics. A Tracker polls the work that its process has
// started, and adopts other work when a caller sees its end (tracker.go). Both are settled by the
// same code (settle.go).
//
// Invariants:
//   - The cluster accepts only the first settlement of a record or a hold, so work is charged once,
//     regardless of which process sees it end and how often.
//   - IDs and notes never change their meaning, because gateways of different releases share them.
//   - The number of polling goroutines and the lifetime of each are bounded.
//
// The Go API of this package may change in any release.
package deferred
