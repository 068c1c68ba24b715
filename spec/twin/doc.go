// Package twin checks on a recorded trace that no limit was exceeded. It has no model of the state
// machine, and shares no code with it: it does not ask whether each answer was the expected one.
//
// To audit it, read facts.go, and then the four checks. Each stands under the name and formula of
// its invariant in spec/tla.
//
//  1. replicas.go: the nodes applied the same log, in which time never goes back.
//  2. clocks.go: cluster time did not outrun any recorder's clock.
//  3. cover.go: every admission fits a grant, in amount and in time. cover_slots.go and
//     cover_levels.go extend that to heartbeats and to parent budgets.
//  4. bound.go: at every grant, what counts against the account fits its limit.
//
// The files read_*.go derive the facts from the events. In format 2 each grant states its terms,
// which read_terms.go takes. The frozen files format1_*.go derive them for releases up to 0.5.0.
// exemptions.go asks for evidence where a client claims that the bound does not apply.
// restore.go checks the wait after a restore. The rest selects files and writes the report.
// spec/trace-invariants.md says what the checker trusts.
//
// The Go API of this package may change in any release.
package twin
