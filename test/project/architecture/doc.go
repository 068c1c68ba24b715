// Package architecture tests the rules of docs/internals/architecture.md: the order of the top-level
// folders, the purity of the core, and the pinned versions of Raft's libraries.
package architecture
