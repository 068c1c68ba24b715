// Package documents computes a budget's settings from the documents of its sources. A source is
// 'leased budget apply', an agent's or a gateway's configuration, or a declaration in code. The
// operators' commands are one more source. ADR 0051 explains the design.
//
// Each setting of a document has the revision at which its text last changed, and the value with
// the highest revision is in force. A setting that does not fit the others lies dormant.
//
// A Set has what the sources say about a budget's definition, and Merge changes it. The settings of
// keys can be numerous, so each key has its own Entries, which a KeyMerger changes.
//
// The package is pure. The leader merges, and the state machine stores the result.
package documents
