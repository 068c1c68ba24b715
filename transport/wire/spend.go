package wire

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/leasedv1"
)

// maxAskAge is for how long an ask is repeated. After an outage its request has probably left, and
// a kill would turn the unused hold into spend. A request that still waits asks again.
const maxAskAge = time.Second

// EncodeSpendReport encodes a report that was made some time ago, which it adds to all ages.
func EncodeSpendReport(r *spend.Report, elapsed time.Duration) *leasedv1.ReportSpendRequest {
	out := &leasedv1.ReportSpendRequest{Reporter: r.Reporter[:], Seq: r.Seq, Floor: r.Floor,
		Closing: r.Closing}
	for _, e := range r.Entries {
		entry := &leasedv1.SpendEntry{Account: encodeSpendAccount(e.Account), Hold: e.Hold,
			Keep: int64(e.Keep), Spent: int64(e.Spent), Estimated: int64(e.Estimated),
			AgeNanos: int64(min(e.Age+elapsed, budget.MaxPer)), WallUnixNanos: int64(e.Wall),
			Note: e.Note, EndsJob: e.EndsJob, Headroom: int64(e.Headroom)}
		if e.Job != nil {
			entry.Job = e.Job[:]
		}
		out.Entries = append(out.Entries, entry)
	}
	for _, a := range r.Asks {
		if elapsed > maxAskAge {
			a.Amount = 0
		}
		out.Asks = append(out.Asks, &leasedv1.SpendAsk{Account: encodeSpendAccount(a.Account),
			Hold: a.Hold, Amount: int64(a.Amount), Prefetch: int64(a.Prefetch), Waiter: a.Waiter,
			WaitedNanos: int64(min(a.Waited+elapsed, budget.MaxPer)), Headroom: int64(a.Headroom),
			Shortfall: int64(a.Shortfall)})
	}
	return out
}

// DecodeSpendReport decodes and validates a report. It replaces the IDs with their hashes.
func DecodeSpendReport(in *leasedv1.ReportSpendRequest) (*spend.Report, error) {
	id, err := DecodeSpendID("reporter", in.GetReporter())
	if err != nil {
		return nil, err
	}
	r := &spend.Report{Reporter: id, Seq: in.GetSeq(), Floor: in.GetFloor(), Closing: in.GetClosing()}
	for i, e := range in.GetEntries() {
		entry := spend.Entry{Account: decodeSpendAccount(e.GetAccount()), Hold: e.GetHold(),
			Keep: budget.Credits(e.GetKeep()), Spent: budget.Credits(e.GetSpent()),
			Estimated: budget.Credits(e.GetEstimated()), Age: time.Duration(e.GetAgeNanos()),
			Wall: budget.Calendar(e.GetWallUnixNanos()), Note: e.GetNote(), EndsJob: e.GetEndsJob(),
			Headroom: budget.Credits(e.GetHeadroom())}
		if len(e.GetJob()) > 0 {
			if id, err = DecodeSpendID("job", e.GetJob()); err != nil {
				return nil, fmt.Errorf("entries[%d].%w", i, err)
			}
			entry.Job = new(spend.JobID(id))
		}
		r.Entries = append(r.Entries, entry)
	}
	for _, a := range in.GetAsks() {
		r.Asks = append(r.Asks, spend.Ask{Account: decodeSpendAccount(a.GetAccount()), Hold: a.GetHold(),
			Amount: budget.Credits(a.GetAmount()), Prefetch: budget.Credits(a.GetPrefetch()),
			Waiter: a.GetWaiter(), Waited: time.Duration(a.GetWaitedNanos()),
			Headroom: budget.Credits(a.GetHeadroom()), Shortfall: budget.Credits(a.GetShortfall())})
	}
	return r, r.Validate()
}

// DecodeSpendID returns the hash of a reporter's or a job's ID.
func DecodeSpendID(field string, id []byte) (hash [16]byte, err error) {
	if len(id) != len(hash) {
		return hash, fmt.Errorf("%s: has %d bytes, must have %d", field, len(id), len(hash))
	}
	sum := sha256.Sum256(id)
	return [16]byte(sum[:]), nil
}

func encodeSpendAccount(a spend.Account) *leasedv1.SpendAccount {
	return &leasedv1.SpendAccount{Budget: a.Budget, Key: a.Key, Labels: EncodeLabels(a.Labels),
		Priority: string(a.Priority), Amount: int64(a.Amount)}
}

func decodeSpendAccount(a *leasedv1.SpendAccount) spend.Account {
	return spend.Account{Budget: a.GetBudget(), Key: a.GetKey(),
		Labels: budget.LabelsOf(a.GetLabels()), Priority: budget.Priority(a.GetPriority()),
		Amount: budget.Credits(a.GetAmount())}
}

// EncodeSpendDecisions encodes the decisions on a report's asks.
func EncodeSpendDecisions(decisions []spend.Decision) []*leasedv1.SpendDecision {
	out := make([]*leasedv1.SpendDecision, len(decisions))
	for i, d := range decisions {
		out[i] = &leasedv1.SpendDecision{Outcome: leasedv1.SpendOutcome(d.Outcome), Detail: d.Detail,
			Amount: int64(d.Amount), TtlNanos: int64(d.TTL), Limit: int64(d.Limit), Left: int64(d.Left),
			Held: int64(d.Held), RetryAfterNanos: int64(d.RetryAfter), Guess: d.Guess,
			Stalled: int64(d.Stalled), Shortfall: int64(d.Shortfall)}
		for _, b := range d.Balances {
			out[i].Balances = append(out[i].Balances, &leasedv1.SpendBalance{Budget: b.Budget,
				Limit: EncodeLimit(b.Limit), Left: int64(b.Left), ResetNanos: int64(b.Reset)})
		}
	}
	return out
}

// DecodeSpendDecisions decodes the decisions on n asks.
func DecodeSpendDecisions(in []*leasedv1.SpendDecision, n int) ([]spend.Decision, error) {
	if len(in) != n {
		return nil, fmt.Errorf("decisions: are %d, must be %d", len(in), n)
	}
	decisions := make([]spend.Decision, n)
	for i, m := range in {
		d := spend.Decision{Outcome: spend.Outcome(m.GetOutcome()), Detail: m.GetDetail(),
			Amount: budget.Credits(m.GetAmount()), TTL: time.Duration(m.GetTtlNanos()),
			Limit: int(m.GetLimit()), Left: budget.Credits(m.GetLeft()), Held: budget.Credits(m.GetHeld()),
			RetryAfter: time.Duration(m.GetRetryAfterNanos()), Guess: m.GetGuess(),
			Stalled: budget.Credits(m.GetStalled()), Shortfall: budget.Credits(m.GetShortfall())}
		for j, b := range m.GetBalances() {
			limit, err := DecodeLimit(b.GetLimit())
			if err != nil {
				return nil, fmt.Errorf("decisions[%d].balances[%d]: %w", i, j, err)
			}
			d.Balances = append(d.Balances, spend.Balance{Budget: b.GetBudget(), Limit: limit,
				Left: budget.Credits(b.GetLeft()), Reset: time.Duration(b.GetResetNanos())})
		}
		namesLimit := d.Outcome == spend.Denied || d.Outcome == spend.TooLarge
		if namesLimit && (d.Limit < 0 || d.Limit >= len(d.Balances)) {
			return nil, fmt.Errorf("decisions[%d].limit: is %d, must be the index of a balance", i, d.Limit)
		}
		decisions[i] = d
	}
	return decisions, nil
}
