// Package frontends tests the front ends as processes: three agents on three nodes, real proxies,
// misbehaving connections, and benchmarks beside an empty handler.
//
// TestJourney follows docs/guides/roll-out-a-limit.md with the files of deploy/proxies and the
// manual's framework examples. It also needs the build tag sdkclients: run make journey.
package frontends
