package direct

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Response is the cluster's response to a batch.
type Response struct {
	// Outcome is lease.Granted if the items were decided, each with its own verdict. With
	// lease.Changed, UnknownBudget, UnknownSession and Stale, this attempt decided no item.
	Outcome lease.Outcome
	// Session is the index of the session that Changed, UnknownBudget or UnknownSession is about.
	Session int
	// Revision is the latest revision of that session's budget; with Granted, of the first session's.
	Revision uint64
	// Answers has one answer for each item, as AppendAnswer encodes them.
	Answers []byte
	// Elapsed is the cluster time since the items were decided, which is 0 unless this responds to a
	// retry. The client subtracts it from every duration in Answers (R5).
	Elapsed time.Duration
	// Confirm says that a confirmation would shorten charges of this batch, and gain enough to be
	// worth a command. If the client has no other batch to send, it should send one without items.
	Confirm bool
	// Holds says that the cluster has applied Batch.Holds and Batch.Updates, whatever the outcome.
	// Before cluster version 10 it ignores them, and charges a held cost like any other.
	Holds bool
	// Renewed has, for each of Updates.Renewals, how long its slots last (R5), or 0 if they are lost.
	Renewed []time.Duration
	// DriftPPM is the cluster's rho, as in lease.Answer.
	DriftPPM int64
}

// Acknowledges reports whether the batch's Unused and Floor have taken effect, or would have none.
// With UnknownSession, the permission check may have kept the batch out of the log, whichever of
// its sessions is named.
func (r *Response) Acknowledges() bool { return r.Outcome != lease.UnknownSession }

// Verdict is how the cluster decided one item. Only Granted charges anything.
type Verdict uint8

// The verdicts. The numbers are in snapshots and on the wire.
const (
	// Granted means that every limit was charged its cost.
	Granted Verdict = iota + 1
	// Denied means that a limit has too few credits left, or is blocked.
	Denied
	// TooLarge means that a cost exceeds what its limit allows at once.
	TooLarge
	// NeedsLease means that only a lease can grant the cost: it draws on a paced limit, or on slots
	// without a Hold. Before cluster version 10, any limit with slots or tenants causes it.
	NeedsLease
	// Invalid means that a key, its labels, its costs or its amounts do not fit the budget.
	Invalid
	// Forbidden means that the item is in Batch.Forbidden.
	Forbidden
	// Full means that the cluster, or the client's share of it, has no room for another account.
	Full
	// Repeated means that an earlier item has made the item's Named hold, and was charged for it.
	Repeated
)

// MaxDetail bounds Answer.Detail, in bytes. AppendAnswer truncates a longer text.
const MaxDetail = 256

// Answer is the decision on one item.
type Answer struct {
	Verdict Verdict
	// Limit is the limit that rejected the item, with Denied and TooLarge. It is an index into the
	// costs of all parts, in order.
	Limit int
	// Duration is in cluster time from the decision. With Granted, it is how long the request may be
	// admitted (R5). With Denied, it is lease.Denial.RetryAfter, or Refilled if that is later.
	Duration time.Duration
	// Guess, Unspent and Recalling are as in lease.Denial. The last two are encoded as the Next of the
	// denying limit's balance, where older clients ignore them.
	Guess, Unspent, Recalling bool
	// Balances has one entry for each cost, with Granted, Denied and TooLarge.
	Balances []Balance
	// Detail gives the reason for Invalid and Full.
	Detail string
}

// Balance describes an account just after a decision. It is a hint: no admission relies on it.
type Balance struct {
	// Left, Reset and Next are as in lease.Balance. Left excludes credits that are reserved for
	// waiters. Next is set only with Granted.
	Left        budget.Credits
	Reset, Next time.Duration
	// Amount and Burst are those of the limit for this key and decision, if they differ from the limit
	// for all keys. Otherwise both are 0.
	Amount, Burst budget.Credits
	// Blocked says that the limit grants nothing to this key.
	Blocked bool
	// KeyBlocked is as in budget.Limit. It is encoded as a Next of 0, which older clients ignore.
	KeyBlocked bool
}

// Flags in the lowest bits of an encoded Balance.Left.
const (
	hasAmount = 1 << iota
	isBlocked
	hasNext
	flagBits = iota
)

// AppendAnswer appends an answer to Response.Answers. Negative numbers are encoded as 0.
func AppendAnswer(b []byte, a *Answer) []byte {
	b = append(b, byte(a.Verdict))
	if a.Verdict > TooLarge {
		detail := a.Detail[:min(len(a.Detail), MaxDetail)]
		return append(binary.AppendUvarint(b, uint64(len(detail))), detail...)
	}
	limit := uint64(a.Limit) << 1
	if a.Guess {
		limit |= 1
	}
	b = binary.AppendUvarint(b, limit)
	b = binary.AppendUvarint(b, uint64(max(0, a.Duration)))
	b = binary.AppendUvarint(b, uint64(len(a.Balances)))
	for i := range a.Balances {
		balance := &a.Balances[i]
		if (a.Unspent || a.Recalling) && i == a.Limit {
			balance = a.markedBalance()
		}
		b = appendBalance(b, balance)
	}
	return b
}

// Flags in the Next of the balance that has denied.
const (
	isUnspent time.Duration = 1 << iota
	isRecalling
)

func (a *Answer) markedBalance() *Balance {
	b := a.Balances[a.Limit]
	if b.Next = 0; a.Unspent {
		b.Next |= isUnspent
	}
	if a.Recalling {
		b.Next |= isRecalling
	}
	return &b
}

func appendBalance(b []byte, balance *Balance) []byte {
	left := uint64(min(max(0, balance.Left), budget.MaxAmount)) << flagBits
	if balance.Amount != 0 {
		left |= hasAmount
	}
	if balance.Blocked {
		left |= isBlocked
	}
	if balance.Next > 0 || balance.KeyBlocked {
		left |= hasNext
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, left), uint64(max(0, balance.Reset)))
	if balance.Amount != 0 {
		b = binary.AppendUvarint(b, uint64(balance.Amount))
		b = binary.AppendUvarint(b, uint64(balance.Burst))
	}
	if left&hasNext != 0 {
		b = binary.AppendUvarint(b, uint64(balance.Next))
	}
	return b
}

// AnswerReader reads Response.Answers.
type AnswerReader struct{ in decoder[[]byte] }

// NewAnswerReader returns a reader of answers.
func NewAnswerReader(answers []byte) AnswerReader {
	return AnswerReader{decoder[[]byte]{rest: answers}}
}

// Next reads the next answer into a, and reuses the array of a.Balances. It reports false at the
// end, and at a malformed answer.
func (r *AnswerReader) Next(a *Answer) bool {
	in := &r.in
	if len(in.rest) == 0 {
		return false
	}
	*a = Answer{Verdict: Verdict(in.uint(uint64(Repeated))), Balances: a.Balances[:0]}
	if a.Verdict > TooLarge {
		a.Detail = string(in.text(MaxDetail))
		return !in.failed
	}
	limit := in.uint(2*MaxParts*budget.MaxLimits - 1)
	a.Limit, a.Guess, a.Duration = int(limit>>1), limit&1 == 1, in.duration()
	for range in.uint(MaxParts * budget.MaxLimits) {
		left := in.uint(uint64(budget.MaxAmount+1)<<flagBits - 1)
		b := Balance{Left: budget.Credits(left >> flagBits), Reset: in.duration(),
			Blocked: left&isBlocked != 0}
		if left&hasAmount != 0 {
			b.Amount, b.Burst = in.credits(), in.credits()
		}
		if left&hasNext != 0 {
			b.Next = in.duration()
			b.KeyBlocked = b.Blocked && b.Next == 0
		}
		a.Balances = append(a.Balances, b)
	}
	if a.Verdict == 0 || a.Verdict != Granted && a.Limit >= len(a.Balances) {
		in.fail()
	} else if a.Verdict == Denied {
		b := &a.Balances[a.Limit]
		a.Unspent, a.Recalling, b.Next = b.Next&isUnspent != 0, b.Next&isRecalling != 0, 0
	}
	return !in.failed
}

// Err returns an error if Next has stopped at a malformed answer.
func (r *AnswerReader) Err() error {
	if r.in.failed {
		return errors.New("answers: an answer is truncated or out of range")
	}
	return nil
}
