// Package fsm is the replicated state machine: every budget, account, session and lease of a
// cluster, and the cluster clock, as one deterministic State.
//
// A State changes only by Apply, one Raft log entry at a time. It uses no clock, randomness, map
// order or floating-point number. Replicas that applied the same entries hold the same bytes, give
// the same answers, write the same trace and have the same Hash.
//
// # From a log entry to a grant
//
// FSM (replica.go) decodes a committed entry and calls State.Apply (apply.go), which is the action
// Commit of the TLA+ module WindowLease. spec/spec-map.md maps the rules R1 to R10 to the code.
//
//  1. An entry that opens an epoch sets the epoch to its Raft term, and does nothing else (R2, R3).
//     The commands of an entry from another epoch are answered with CodeStaleEpoch.
//  2. Cluster time T becomes the later of T and the entry's stamp (R4). Limits whose windows have
//     ended roll. Sessions, reservations, debts, credits and overrides that are due expire.
//  3. State.applyCommand runs each command in order. It rejects those that are malformed.
//  4. An Acquire has one limit request (lease.Ask) for each limit that it needs credits from.
//     State.acquire (acquire.go) finds the session, and answers a retry from the session's last
//     decision (R8). Otherwise it applies the request's returns (leases.go).
//  5. State.decide works on the session's scope: one account in each limit of its budget and of the
//     budget's ancestors (hierarchy.go). In grant.go, prepareAccounts creates the accounts,
//     checkLimits denies the request if any of them has too little, and grant charges them all and
//     stores the leases in the session.
//  6. The results extend the running digest, and the entry's trace events are written (events.go).
//
// # Direct decisions
//
// A Decide command is a batch of requests that need no lease: see package internal/direct.
// State.decideBatch (decide.go) refunds the unused grants, confirms the batches below the floor,
// and answers a retry from the stored batch (R8). Otherwise a decider (decide_items.go) maps each
// item to its accounts (decide_parts.go), and charges them like leases of exactly its costs.
//
// # Components
//
// This package has the commands, results, budgets, sessions and reservations. The packages in
// fsm/internal own the rest of the state. None of them imports fsm or knows a Version.
//
//   - ledger: limits and their accounts, debts, credits and retired limits
//   - batches: the decided batches of direct decisions, until their clients confirm them
//   - keys: the plans, blocks and overrides of single keys
//   - calendar: calendar time and time zones
//   - usage: the usage history
//   - audit: the history of administrative changes
//   - virtualkeys: the API keys of the LLM gateway
//   - codec and cow: CBOR encoding, and the copy-on-write containers that make snapshots cheap
//
// Watches, the wait list and all other state that differs between nodes are in
// fsm/internal/unreplicated, which reads a State through the view in unreplicated.go.
//
// # Serial numbers and retries
//
// Sessions, leases, limits and budget revisions are numbered from 1, and no number is used twice
// (fencing).
//
// A session sends one request at a time, so its last decision is enough to answer every retry. That
// is the last result with CodeDone, CodeDenied, CodeTooLarge or CodeChanged. A retry gets it again
// with the remaining durations (R5), even if the budget has changed. After any other code a retry
// is decided anew. That is safe, because the request's only effect was its returns, and a lease is
// returned only once.
//
// A session may have many batches in flight, so each has a serial, and the session stores the
// answers of those that its client has not confirmed. A serial whose answers are gone is stale.
//
// # Changing the rules
//
// While a cluster is upgraded its members run different releases, and a restart replays entries
// that an older release wrote. So whatever changes what an entry does applies only from a Version
// that no release has yet, which is version 10. The features in features.go belong to versions 2
// to 9, and get no additions. Versions below MinServingVersion only replay: no code outside this
// package and the trace checker depends on them.
//
//  1. An addition needs no check in Apply. A new command or field takes the next CBOR key with
//     omitempty, and a line in testdata/command_fields.list. The leader keeps it out of the log
//     until the version is 10, in FSM.PrepareProposal (version10.go).
//  2. A changed rule is a new command where possible, and the old handler moves whole to
//     replay_v9.go. Otherwise Version.before10 selects the old rule, which moves there too.
//  3. Upgrade converts the state (upgrade.go), so that live code reads one shape.
//     Leave new state out of a snapshot while it is empty, so that older states keep their bytes.
//  4. The leader computes heuristics, and writes the numbers into the command. The digest covers
//     codes, IDs and amounts, but no texts or hints (digest.go).
//  5. Before a release, record logs of its rules: go test ./fsm -run TestScripts -fsm.record.
//     TestOldLogsAreReplayed holds every later release to their digests.
//
// Nothing else is needed: the leader proposes an Upgrade once every member knows the version.
//
// The Go API of this package may change in any release.
package fsm
