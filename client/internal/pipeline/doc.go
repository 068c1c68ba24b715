// Package pipeline sends the direct decisions of a client to the cluster, in batches that all its
// budgets share. Package direct defines the batches and their rules.
//
// A Pipeline owns the batches that are not finished, and the updates that are not acknowledged. A
// caller appends its decision to the open batch and blocks until that batch is finished. One of the
// client's sessions, the carrier, numbers the batches: it owns their serials, the floor, and the
// list of unused grants. policy.go says when a batch is sent. The package starts no goroutine, and
// allocates for each batch but not for each decision.
//
// # Invariants
//
//   - Every attempt of a batch has the same serial and items (R8). A batch has at most one attempt
//     in flight, and a finished batch ignores responses (R9).
//   - A batch finishes once, under the lock. With a response, all of its grants are checked against
//     one clock reading, taken after the response arrived (R10), and are timed from the send of the
//     attempt that was answered (R6, R7).
//   - A grant is admitted or listed as unused, never both. A batch that finishes without a response
//     lists all of its items, because the cluster may have granted any of them.
//   - The floor passes only finished batches, and only in a request that carries all of their
//     unused grants. Both are repeated until a response acknowledges them, or the cluster rejects
//     the session or the confirmation itself.
//   - A caller never fails because of another budget in its batch: it joins the next batch.
//
// A session must have only one Session in its life. Closing it in the cluster confirms all of its
// batches, so Session.Close must be called first.
package pipeline
