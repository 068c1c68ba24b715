package wire

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
)

// DecodeCost returns a cost by name in the order of the names.
func DecodeCost(in map[string]int64) []direct.Cost {
	cost := make([]direct.Cost, 0, len(in))
	for _, name := range slices.Sorted(maps.Keys(in)) {
		cost = append(cost, direct.Cost{Name: name, N: budget.Credits(in[name])})
	}
	return cost
}

// EncodeCost reverses DecodeCost.
func EncodeCost(cost []direct.Cost) map[string]int64 {
	out := make(map[string]int64, len(cost))
	for _, c := range cost {
		out[c.Name] = int64(c.N)
	}
	return out
}

// encodeHolds adds the holds, waits and updates of a batch to its message.
func encodeHolds(out *leasedv1.DecideRequest, b *direct.Batch) {
	for _, h := range b.Holds {
		out.Holds = append(out.Holds, &leasedv1.DecideHold{Item: uint32(h.Item), Part: uint32(h.Part),
			Id: h.ID[:], Cost: EncodeCost(h.Cost), LifetimeNanos: int64(h.Lifetime), Named: h.Named,
			Nonce: h.Nonce, TransitNanos: int64(h.Transit)})
	}
	for _, w := range b.Waits {
		out.Waits = append(out.Waits, &leasedv1.DecideWait{Item: uint32(w.Item),
			Ticket: uint64(w.Ticket), WaitNanos: int64(w.Wait), WaitedNanos: int64(w.Waited)})
	}
	for _, t := range b.Withdrawn {
		out.Withdrawn = append(out.Withdrawn, uint64(t))
	}
	if b.Updates == nil {
		return
	}
	for _, s := range b.Updates.Settlements {
		out.Settlements = append(out.Settlements, &leasedv1.SettleRequest{Id: s.ID[:],
			Used: EncodeCost(s.Used), Cancel: s.Cancel, Nonce: s.Nonce})
	}
	for _, id := range b.Updates.Renewals {
		out.Renewals = append(out.Renewals, id[:])
	}
	for _, r := range b.Updates.Records {
		out.Records = append(out.Records, &leasedv1.UsageRecord{Id: r.ID[:], Seq: r.Seq,
			Budget: r.Budget, Key: r.Key, Amount: int64(r.Amount), Used: EncodeCost(r.Used),
			Reserved: EncodeCost(r.Reserved), AgeNanos: int64(r.Age), SpanNanos: int64(r.Span)})
	}
}

// decodeHolds reverses encodeHolds. The caller validates the batch.
func decodeHolds(b *direct.Batch, in *leasedv1.DecideRequest) (err error) {
	decodeID := func(id []byte) (decoded direct.ID) {
		if copy(decoded[:], id); len(id) != len(decoded) {
			err = errors.New("id: must have 16 random bytes")
		}
		return decoded
	}
	for _, h := range in.GetHolds() {
		b.Holds = append(b.Holds, direct.Hold{Item: int(h.GetItem()), Part: int(h.GetPart()),
			ID: decodeID(h.GetId()), Cost: DecodeCost(h.GetCost()),
			Lifetime: time.Duration(h.GetLifetimeNanos()), Named: h.GetNamed(), Nonce: h.GetNonce(),
			Transit: time.Duration(h.GetTransitNanos())})
	}
	for _, w := range in.GetWaits() {
		b.Waits = append(b.Waits, direct.Wait{Item: int(w.GetItem()),
			Ticket: direct.Ticket(w.GetTicket()), Wait: time.Duration(w.GetWaitNanos()),
			Waited: time.Duration(w.GetWaitedNanos())})
	}
	for _, t := range in.GetWithdrawn() {
		b.Withdrawn = append(b.Withdrawn, direct.Ticket(t))
	}
	var u direct.Updates
	for _, s := range in.GetSettlements() {
		u.Settlements = append(u.Settlements, direct.Settlement{ID: decodeID(s.GetId()),
			Used: DecodeCost(s.GetUsed()), Cancel: s.GetCancel(), Nonce: s.GetNonce()})
	}
	for _, id := range in.GetRenewals() {
		u.Renewals = append(u.Renewals, decodeID(id))
	}
	for _, r := range in.GetRecords() {
		u.Records = append(u.Records, direct.Record{ID: decodeID(r.GetId()), Seq: r.GetSeq(),
			Budget: r.GetBudget(), Key: r.GetKey(), Amount: budget.Credits(r.GetAmount()),
			Used: DecodeCost(r.GetUsed()), Reserved: DecodeCost(r.GetReserved()),
			Age: time.Duration(r.GetAgeNanos()), Span: time.Duration(r.GetSpanNanos())})
	}
	if u.Len() > 0 {
		b.Updates = new(u)
	}
	return err
}
