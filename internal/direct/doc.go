// Package direct defines direct decisions: requests that the cluster decides one by one, without a
// lease. It has the types and the packed encoding that the client, the transport and the state
// machine share. It has no state.
//
// A client appends decisions to a Batch. The same bytes go on the wire and into the log, as one
// command. The state machine charges each decision as it would charge a lease of exactly that size,
// so the protocol's rules apply unchanged:
//
//   - R1 to R4: a batch is an ordinary command, and is answered after its commit.
//   - R5 to R7, R10: a granted Answer has a duration. The client reads its clock after the response
//     has arrived, and admits the request only if the duration has not passed since the send.
//   - R8: a batch has one serial. The cluster stores its answers and repeats them to a retry.
//   - R9: the client takes the first response to a batch and drops the others.
//
// # Unused grants and confirmation
//
// A grant is unused if it arrives too late or its caller has left. The client lists it in
// Batch.Unused, and the cluster refunds it like a returned lease, before it decides the items of
// that batch. A request that is repeated after a slow commit therefore pays once.
//
// A token bucket can refund a charge only before the charge expires, so its charges last at least
// BucketTTL, and up to SlowBucketTTL if it refills slowly. A bucket does not refill while it holds
// a charge. So the client confirms each batch by raising Batch.Floor past its serial, and the
// cluster then ends the timed charges of that batch.
package direct
