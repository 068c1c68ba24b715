// Package checkscale measures the trace checker's time and memory on long traces.
//
// Its tests generate the traces of three nodes and a client from the real state machine and the
// real holder, in virtual time. TestHeapDoesNotGrow runs in CI, and make check-scale measures
// "leased trace check" on ten million decisions of each workload.
package checkscale
