// Package verdicts tests every client.Verdict through everything that reports one: the methods of
// limiters and keys, counters, metrics, spans, traces, client/llm and the gateway. The tests
// iterate over the enumeration and over the method sets, so they fail when a verdict or a method
// is added without a case here.
package verdicts
