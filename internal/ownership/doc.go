// Package ownership merges a source's configuration into the cluster's budgets and key settings. A
// source is 'leased budget apply', an agent's or a gateway's configuration, or a declaration in
// code. ADR 0051 explains the design.
//
// A source stores a record with each budget and key that it writes. For each setting, the record
// has a hash of the source's text, and one of the value that the cluster has stored for it. The
// source owns the setting while the cluster has that value. So a command needs no bookkeeping: a
// value that matches no record is an operator's.
//
// # Invariants
//
//   - A setting whose text has changed is written, except over another's value with Writer.Yield.
//   - A setting whose text has not changed is written only with Writer.Force.
//   - A setting that the text has dropped is removed if the source is its only owner, or if it is
//     an operator's amount of a limit that the text replaces.
//   - Any other setting is removed only with Writer.Prune.
//
// The package is pure: callers read the cluster, and write the result.
package ownership
