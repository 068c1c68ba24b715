package twin

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/leased-io/leased/spec/twin/internal/spool"
)

// The checks know a run only by these facts. An instant is in nanoseconds of cluster time, and a
// reading is in nanoseconds of a recorder's own clock.

const never = math.MaxInt64

// facts are what the readers derive from the files. Records whose number grows with the trace are
// in spools, and therefore have indexes in place of pointers.
type facts struct {
	// From the nodes' files.
	grants   spool.Spool[grant]
	updates  spool.Spool[update]
	accounts []*account
	lineages []*lineage
	// granted has the ranges of lease ids of which the files have every grant.
	granted     []idRange
	lastSession uint64
	// checkpointDate is that of the last checkpoint that was loaded, or 0.
	checkpointDate int64
	// periodStart and periodEnd are instants that enclose the grants of the selected period.
	periodStart, periodEnd int64

	// From the clients' files.
	uses     spool.Spool[use]
	holdings spool.Spool[holding]
	traced   sessionSet // those that occur in a client's file

	// The third check derives these from the others. spans are the input of the fourth.
	spans      spool.Spool[span]
	heartbeats spool.Spool[heartbeat]
	draws      spool.Spool[draw]
}

type idRange struct{ first, last uint64 }

// sessionSet is a bit set, because session ids are consecutive.
type sessionSet map[uint64]uint64

func (s sessionSet) add(id uint64)      { s[id/64] |= 1 << (id % 64) }
func (s sessionSet) has(id uint64) bool { return s[id/64]&(1<<(id%64)) != 0 }

// The kinds of limits.
const (
	KindWindow   = "window"
	KindFirstHit = "first_hit"
	KindSliding  = "sliding"
	KindBucket   = "bucket"
	KindSlots    = "slots"
)

// limit is one life of a limit, from its creation until it is removed or replaced.
type limit struct {
	Account // without a key
	serial  uint64
	// period is Per in cluster time, which may run faster than real time.
	period         int64
	began, endedAt int64    // endedAt is never while it is in force
	windows        []window // of a fixed limit: those with grants
	accounts       map[string]*account
	// heirs are the limits of the same budget and metric that were created after this one's
	// removal, oldest first. Its leases count against them.
	heirs []*limit
	// Limits that were removed together had been charged for the same admissions, so an heir counts
	// only one of them. This one is number rank in its removal. choices is the size of the largest
	// removal among the limits whose heir this one is.
	removal       *removal
	rank, choices int
	// adopts says that it is the heir of only one limit, and of those whose heir that one is.
	adopts bool

	settings // for the reader
}

// removal is size limits of one budget and metric that were in force together, and were removed
// with no charge between them.
type removal struct {
	size       int
	order      int64  // of the last charge before it
	lastSerial uint64 // of the last limit that was created before it
}

// window is the interval [opens, closes).
type window struct{ opens, closes int64 }

// account is one key of a limit.
type account struct {
	limit *limit
	key   string
	index int32
	// shard is the same for all accounts of one budget, metric and key.
	shard int
	// busiest and exceeded are the results of the fourth check.
	busiest  struct{ admitted, bound int64 }
	exceeded bool

	// The other fields are for the reader.
	windowEnd int64 // of a first-hit limit
	statedTerms
	derivedTerms
}

// terms are what the log allows an account at a grant. The checker takes them on trust.
type terms struct {
	cap  int64 // the amount, or a bucket's burst, with the key's plan, override and credits
	rate int64 // a bucket's refill per period; in format 1, the highest since the previous grant
	gift int64 // tokens that edits, or credits in format 1, have added since the previous grant
}

// grantID names a lease, a central decision, or one answer about a regional share.
type grantID struct {
	session uint64
	number  uint64 // a lease id; a batch's serial with batchBit; a request's number with shareBit
	item    uint64 // a decision's index in its batch; a share's limit
}

const (
	batchBit = 1 << 63
	shareBit = 1 << 62
	// wholeBatch is the item that stands for all decisions of a batch.
	wholeBatch = math.MaxUint64
)

func (id grantID) isDecision() bool { return id.number >= batchBit }
func (id grantID) isShare() bool    { return id.number >= shareBit && id.number < batchBit }

func (id grantID) String() string {
	switch {
	case id.isDecision():
		return fmt.Sprintf("decision %d of batch %d", id.item, id.number&^batchBit)
	case id.isShare():
		return fmt.Sprintf("the share of request %d", id.number&^shareBit)
	}
	return fmt.Sprintf("lease %d", id.number)
}

// charge is what a grant takes from an account.
type charge struct {
	terms
	order   int64 // among all charges of the log
	at      int64
	window  int64 // an index into limit.windows; the instant at which a first-hit window ends
	where   position
	account int32
	renewal bool // a heartbeat, which may keep its slots although the limit was lowered
	trusted bool // it is older than the checkpoint or preamble at which the check began
	// exempt is set for a heartbeat that only keeps slots of a lease from before that.
	exempt bool
	// stated says that its event has stated the terms, and the account's earlier usage used.
	stated bool
	used   int64
}

// grant is a lease, a durable reservation, or one charge of a central decision.
type grant struct {
	charge
	id      grantID
	amount  int64
	expires int64
	renews  uint64 // the lease of slots that this one replaces
	lineage int32
	index   uint16 // among the charges of a decision
	durable bool   // no client records its use
}

// update is what a later log entry says about a grant.
type update struct {
	id      grantID
	at, n   int64
	where   position
	account int32 // with returned, unless it is anyAccount
	kind    updateKind
}

type updateKind uint8

const (
	returned updateKind = iota // n credits came back unspent
	spent                      // n credits were spent before the entry
	closed                     // the holder had finished with the grant before the entry
	renewed                    // a heartbeat kept n slots in a new lease, and freed the others
)

// use is n credits, less refunds, that a client admitted from a grant.
type use struct {
	id grantID
	n  int64
	response
	first, last int64 // the readings at the first and the last admission
	admissions  int64
	// requests counts the admitted requests. Unless distinct is set, the uses of their other limits
	// count them too.
	requests int64
	where    position
	index    uint16 // as in grant
	distinct bool
	// everyLevel says that the parent budgets' limits must have been charged the same.
	everyLevel bool
}

// response is the answer by which a client learned of a grant.
type response struct {
	sent, received int64 // readings
	// The answer had this much time left until the expiry, or was this old if it is a decision.
	ttl, age int64
}

// holding is all that a client did with a lease, from its acceptance to its end.
type holding struct {
	id        grantID
	amount    int64 // as the client was told
	ttl, life int64 // as it was told; how much of that the client allowed itself
	// inUse is what was admitted, less refunds and the released slots. peak is the largest sum of
	// inUse and gaveUp, which it reached at peakAt and peakReading.
	inUse, released, gaveUp, peak, peakReading int64
	// from and until are the readings between which the client held the lease.
	from, until             int64
	accepted, peakAt, ended position // ended is 0 without an event for the end
	complete                bool     // the files have all of its events
}

// span says that n credits of a charge may have been spent at any instant from the charge to last.
type span struct {
	charge
	n, last int64
	// every is set for a regional share, each credit of which may be spent again after that time.
	every    int64
	admitted bool // a client recorded these credits
	// outstanding marks no credits, but the whole amount and life of a lease that outlives its
	// limit.
	outstanding bool
	// cancels is set in place of n for a credit, which cancels that many of the latest credits.
	cancels int64
	// isCredit says that an operator has cancelled that amount, and not a reset or a lapse.
	isCredit bool
}

// A partition of a spool must fit in memory. The facts about a grant are partitioned by its id, and
// grants that follow each other stay together. Spans are partitioned by shard, and then by log
// order, so that one busy account fits too.
const (
	grantPartitions = 1 << 13
	shards          = 64
	orderBits       = 18 // a partition has the spans of at most 2^18 consecutive charges
)

func (id grantID) partition() int {
	if id.number < shareBit { // the cluster numbers its leases, and each session its requests
		return int(id.number / 1024 % grantPartitions)
	}
	return int((id.session*31 + id.number/32) % grantPartitions)
}

func (f *facts) logPartition(c *charge) int {
	return int(c.order>>orderBits)*shards + f.accounts[c.account].shard
}

func (f *facts) addSpan(s *span) { f.spans.Add(f.logPartition(&s.charge), s) }

// inLogOrder yields the records of a spool that is partitioned by logPartition: shard by shard, and
// in each shard by their order.
func inLogOrder[T any](s *spool.Spool[T], order func(*T) int64) iter.Seq[*T] {
	const indexBits = 64 - orderBits
	return func(yield func(*T) bool) {
		var records []T
		var keys []uint64 // the low bits of a record's order, and its index
		for shard := range shards {
			for p := shard; p < s.Partitions(); p += shards {
				records, keys = records[:0], keys[:0]
				for r := range s.Records(p) {
					keys = append(keys, uint64(order(r))<<indexBits|uint64(len(records)))
					records = append(records, *r)
				}
				slices.Sort(keys)
				for _, key := range keys {
					if !yield(&records[key&(1<<indexBits-1)]) {
						return
					}
				}
			}
		}
	}
}
