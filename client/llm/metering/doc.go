// Package metering estimates, admits and settles requests to an LLM provider. It has two callers:
// llm.Transport, and the gateway, which has an Engine for each deployment.
//
// Engine.Admit estimates a request's usage with a dialect.Estimator
// (client/llm/dialect/estimate.go), applies a safety margin to the output (exposure.go), waits for
// provider backoffs (pause.go) and reserves the cost in every account (reserve.go). It returns a
// Ticket, or a denial (reject.go). Ticket.Send sends the request, and settles the reservations with
// the usage in the response (meter.go). On a WebSocket the same happens for each event that
// requests a response (session.go). Package deferred takes over work that outlives its request, and
// package dialect knows the providers' formats.
//
// An Engine owns what requests to one provider share: the usage estimator, backoffs, the queues of
// batch-priority requests, open WebSockets and deferred work. It reads no context values.
//
// Invariants:
//   - A request is charged to all of its accounts or to none. A denial charges nothing.
//   - Every process reserves accounts in the same order, so waiting requests cannot deadlock.
//   - An admitted request is settled or cancelled exactly once, however its response ends.
//   - An estimate alone never rejects a request. It is reduced to the limit, and usage beyond the
//     reservation becomes debt.
//
// The Go API of this package may change in any release.
package metering
