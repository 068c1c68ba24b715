// Package configsync keeps a cluster's budgets in line with one source of a process's
// configuration: an agent's budget files, Envoy rules or ThrottleKit policies, or a gateway's file
// or flags. The process offers each valid Version to the source's Syncer. ADR 0044 and ADR 0051
// explain the design.
//
// A Syncer owns the version that is in use and the one that waits to be stored. It stores a version
// once (store.go). After that it compares the cluster with it whenever a budget changes
// (inspect.go), and repairs what it may (repair.go, remove.go, create.go).
//
// # Invariants
//
//   - A version that the cluster rejects does not replace one that it has accepted. During an
//     outage the latest version is in use.
//   - After storing, a Syncer replaces only a definition that no running agent claims. So the
//     writes of a rollout are bounded by its starts, reloads and stops.
//   - A start, a reload or a repair writes the version's documents, so only the settings whose text
//     has changed take effect.
//   - A Syncer removes only documents that no running process claims. The leader decides whether a
//     budget ends with its last document.
//
// The Go API of this package may change in any release.
package configsync
