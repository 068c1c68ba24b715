package overview

import "testing"

// TestExplain: the explanation names the limit that clears last, and says when that is.
func TestExplain(t *testing.T) {
	limit := func(of, key, reason string, clearsMS int64) KeyLimit {
		return KeyLimit{LimitName: LimitName{Budget: of, Metric: "calls", Text: "calls per day"},
			Key: key, Amount: 500, Reason: reason, ClearsInMS: clearsMS}
	}
	own, parent := limit("b", "k", "used_up", 61_500), limit("org", "o", "used_up", 12_000_000)
	leased, indebted, slots, free, shared := own, own, own, limit("b", "k", "", 0), parent
	leased.Leased, indebted.Debt, slots.Slots, free.Left = 1200, 7, true, 3
	shared.Reason, shared.Shared, shared.Left, shared.Amount = "", true, 400, 1e6
	const subject = "The limit of 500 calls per day in budget b "
	for want, limits := range map[string][]KeyLimit{
		subject + "is exhausted; it clears in 62 s.": {own},
		`The limit of 500 calls per day for "o" in parent budget org is exhausted; it clears in ` +
			"3 h 20 min.": {own, parent},
		"The limit on calls in parent budget org is blocked until an operator removes the block.": {
			own, limit("org", "", "blocked", 0), parent},
		"The limit on calls in budget b is blocked; the block ends in 3 days.": {
			limit("b", "k", "blocked", 3*86_400_000)},
		subject + "is closed after a restore, an edit or a calendar correction; it opens in 2 h.": {
			limit("b", "k", "opening", 7_199_000)},
		subject + "is exhausted, except for up to 1,200 in leases and reservations; it clears in " +
			"62 s.": {leased},
		subject + "is exhausted, with a debt of 7 from usage beyond the limit; it " +
			"clears in 62 s at the earliest.": {indebted},
		subject + "is exhausted; it clears when a holder releases a slot.": {slots},
		subject + "has 3 left; a request that costs more is denied. Budget org may reserve its " +
			"remaining credits for other tenants.": {free, shared},
	} {
		k := Key{Budget: "b", Key: "k", Known: true, Limits: limits}
		if k.Explain(); k.Explanation != want || k.Throttled != (limits[0].Reason != "") {
			t.Errorf("got %t, %q, want %q", k.Throttled, k.Explanation, want)
		}
	}
}
