// Package architecture tests the rules of docs/internals/architecture.md: the order of the
// top-level folders, the purity of the core, the dependencies of a client program, the notice in
// packages without a promise, and the pinned versions of Raft's libraries.
package architecture
