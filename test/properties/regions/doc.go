// Package regions tests clients that reach the cluster over a wide-area network. Real nodes and
// real clients run in virtual time, at round trips of 80 and 200 ms. Every run checks the limits
// against the admission times that callers have seen.
//
// The cases combine these settings:
//
//   - Limits: 50 requests per second with percent: 50, as a sliding window or token bucket of 1s or
//     1m, as per: 1d or align: day, or combined with two token limits.
//   - Remote region: 10 requests per second, evenly spaced or Poisson, in one or two limiters, with
//     Allow, Decide, Wait, TryReserve or AdmitAll. In overload, each of three regions sends 50.
//   - Home region: idle, or 60 requests per second, with or without client.Regional.
//   - Cuts: dropped packets with the TCP timeouts of Linux, a stalled proxy, or reset connections,
//     with survive of 1 to 3 minutes. Resumption is measured at 200 ms, after cuts of 1 s to 12
//     minutes.
//   - Central decisions: 2 to 2,000 per second, with new keys or in strict mode.
//
// go test runs a sample. make regions runs all cases, and prints a table with every target.
// docs/internals/performance.md shows its main rows.
package regions
