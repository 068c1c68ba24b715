package direct

// FullWeight is the weight of a batch that has reached one of its bounds. A client may have 8,192
// requests in flight at a node, so 32 full batches leave half of that to its other requests.
const FullWeight = 128

// Weight returns the number of ordinary requests that a batch counts as in a node's per-client
// limits, queue and log entries. It is 1..FullWeight, in proportion to the bound that the batch is
// closest to: 8 typical decisions count as one request. So does each unused grant, for which the
// cluster searches a whole stored batch. The arguments are the batch's Items, and the lengths of
// its Sessions and Unused. They need not be valid.
func Weight(items []byte, sessions, unused int) int {
	in, n, costs := decoder[[]byte]{rest: items}, 0, 0
	for ; len(in.rest) > 0 && n < MaxItems; n++ {
		itemCosts, err := skipItem(&in, sessions)
		if err != nil {
			break
		}
		costs += itemCosts
	}
	share := func(n, bound int) int { return (min(n, bound)*FullWeight + bound - 1) / bound }
	return max(1, share(n, MaxItems), share(costs, MaxCosts), share(len(items), MaxBytes),
		min(sessions, MaxSessions), min(unused, FullWeight))
}
