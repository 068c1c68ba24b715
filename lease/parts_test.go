package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

const partsLimit = 11

var partsRules = budget.Rules{Regional: budget.Regional{Survive: 20 * time.Second, Percent: 50}}

// newPartsRig returns a regional holder with 10 parts of a limit of 100 per second, for a minute.
func newPartsRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{T: t, now: Reading{Mono: 5_000, Wall: 1 << 60}}
	r.h = NewHolder(Config{Session: 7, Revision: 3, Lives: []uint64{partsLimit}, Rules: partsRules,
		Limits:   []budget.Limit{limitOf(budget.KindSliding, 100, time.Second)},
		DriftPPM: DefaultMaxClockDriftPPM, Regional: true})
	r.blocks(Pending, 10)
	r.asks()
	r.answers(0, grantsParts(10, 10))
	return r
}

func grantsParts(size, target budget.Credits) Answer {
	return Answer{Outcome: Granted, Parts: []PartsGrant{
		{Limit: partsLimit, Size: size, Period: time.Second, TTL: time.Minute, Target: target}}}
}

func (r *rig) keepsParts(want budget.Credits) Request {
	r.Helper()
	req := r.asks()
	if len(req.Parts) == 0 || req.Parts[0].Limit != partsLimit || req.Parts[0].Keep != want {
		r.Fatalf("parts asks are %+v, want to keep %d", req.Parts, want)
	}
	return req
}

func TestPartsAreReusedUntilTheirLeaseEnds(t *testing.T) {
	r := newPartsRig(t)
	for range 59 {
		r.blocks(Admitted, 10)
		r.tick(1005 * time.Millisecond)
		r.blocks(Pending, 1)
		r.tick(2 * time.Millisecond)
	}
	r.blocks(Pending, 1) // within the lease's drift margin
	if tally, _, _ := r.h.TallyOf(0); tally.Spent != 590 || tally.Unaccounted() != 0 {
		t.Errorf("tally is %+v", tally)
	}
}

func TestPartsEndInASuspend(t *testing.T) {
	r := newPartsRig(t)
	r.now.Wall += int64(time.Minute)
	r.blocks(Pending, 1)
}

// A lease that ends while its renewal is in flight must not come back with all parts free.
func TestLateRenewalKeepsPartsSpent(t *testing.T) {
	r := newPartsRig(t)
	r.tick(59300 * time.Millisecond)
	r.blocks(Admitted, 10)
	r.keepsParts(10)
	r.answers(200*time.Millisecond, grantsParts(10, 10))
	r.blocks(Pending, 1)
	r.tick(time.Second)
	r.blocks(Admitted, 10)
}

func TestPartsAboveTheTargetAreReleased(t *testing.T) {
	r := newPartsRig(t)
	r.tick(partsRenewInterval)
	r.keepsParts(10)
	r.answers(0, grantsParts(10, 4))
	r.blocks(Pending, 5)
	r.keepsParts(4)
}

// Unused parts once denied other processes, although the account had nothing else left.
func TestHeadroomIsReleasedWhenTheAccountRunsLow(t *testing.T) {
	r := newPartsRig(t)
	renew := func(left budget.Credits) PartsAsk {
		for range 40 {
			r.tick(partsRenewInterval / 40)
			r.h.RecordDemand(r.now, Cost{1})
		}
		ask := r.asks().Parts[0]
		a := grantsParts(ask.Want, ask.Want)
		a.Balances = []Balance{{Left: left}}
		r.answers(0, a)
		return ask
	}
	for range 25 { // until the rig's first request is no recent peak
		renew(50)
	}
	if ask := renew(0); ask.Keep != 50 {
		t.Errorf("with 50 credits left: got %+v, want to keep 50 parts", ask)
	}
	if ask := renew(50); ask.Keep < 35 || ask.Keep > 40 || ask.Cooldown[0] != 50-ask.Keep {
		t.Errorf("with no credits left: got %+v, want to release 10 to 15 unused parts", ask)
	}
	if ask := renew(50); ask.Want != 50 {
		t.Errorf("with 50 credits left again: got %+v, want 50 parts", ask)
	}
}

// Each holder once claimed the whole surplus of the account, and released its whole deficit.
func TestHoldersShareTheSurplusAndTheDeficit(t *testing.T) {
	for left, change := range map[budget.Credits]budget.Credits{45: 4, 0: -5} {
		r := newPartsRig(t)
		for range 26 { // until the rig's first request is no recent peak
			for range 40 {
				r.tick(partsRenewInterval / 40)
				r.h.RecordDemand(r.now, Cost{1})
			}
			ask := r.asks().Parts[0]
			a := grantsParts(min(45, ask.Want), 45)
			a.Balances = []Balance{{Left: 100}}
			r.answers(0, a)
		}
		r.h.states[0].balance.left, r.h.states[0].balance.holders = left, 5
		if got := r.h.partsDemand(r.now, &r.h.states[0]).Want; got != 45+change {
			t.Errorf("with %d credits left: wants %d parts, want %d", left, got, 45+change)
		}
	}
}

func TestCostTakesPartsAndLeases(t *testing.T) {
	r := newPartsRig(t)
	r.h.Offer(r.now, Cost{13}, Head)
	if asks := r.asks().Asks; len(asks) != 1 || asks[0].Need != 3 {
		t.Fatalf("asks are %+v, want a need of 3", asks)
	}
	r.answers(0, r.grants(100*time.Millisecond, 3))
	r.blocks(Admitted, 13)
	r.h.Offer(r.now, Cost{1}, Head)
	d, ok := r.h.PartsDenial(r.now, Cost{1})
	if !ok || d.RetryAfter != r.h.PartsDelay(r.now) {
		t.Fatalf("denial is %+v, %v; delay is %v", d, ok, r.h.PartsDelay(r.now))
	}
	r.tick(d.RetryAfter - 1)
	r.blocks(Pending, 1)
	r.tick(1)
	r.blocks(Admitted, 1)
}

func TestPartsAreRefundedAndRepayDebt(t *testing.T) {
	r := newPartsRig(t)
	r.h.Settle(r.now, r.reserves(Admitted, 10), Cost{2})
	r.h.Settle(r.now, r.reserves(Admitted, 8), Cost{12})
	r.owes(4)
	r.tick(1100 * time.Millisecond)
	r.blocks(Pending, 7)
	r.h.Record(r.now, Cost{6})
	r.blocks(Pending, 1)
	r.h.Close(r.now)
	if got := r.h.TakeCorrections(); !slices.Equal(got, []Correction{{partsLimit, 20, 0}}) {
		t.Errorf("corrections are %v, want 20 credits", got)
	}
}

func TestEditsReleaseParts(t *testing.T) {
	for name, edit := range map[string]func(*Answer){
		"blocked":      func(a *Answer) { a.Limits[0].Blocked = true },
		"not regional": func(a *Answer) { a.Rules = budget.Rules{} },
		"replaced":     func(a *Answer) { a.Lives[0]++ },
		"deleted":      func(a *Answer) { *a = Answer{Outcome: UnknownBudget} },
	} {
		t.Run(name, func(t *testing.T) {
			r := newPartsRig(t)
			r.blocks(Admitted, 3)
			r.h.NotifyRevision(r.now, 4)
			r.asks()
			a := Answer{Outcome: Changed, Revision: 4, Limits: slices.Clone(r.h.Limits()),
				Lives: []uint64{partsLimit}, Rules: partsRules}
			edit(&a)
			r.answers(0, a)
			if r.h.Offer(r.now, Cost{1}, Blocking) == Admitted {
				t.Error("the holder still admits")
			}
			req := r.keepsParts(0)
			if req.Parts[0].Spent != 3 || !slices.Equal(req.Corrections, []Correction{{partsLimit, 3, 0}}) {
				t.Errorf("the request does not report 3 credits: %+v", req)
			}
		})
	}
}

func TestUsageOfPartsOutlivesTheSession(t *testing.T) {
	r := newPartsRig(t)
	r.blocks(Admitted, 7)
	r.h.Reset(r.now, 8, 3, r.h.Limits(), DefaultMaxClockDriftPPM)
	r.h.SetLives([]uint64{partsLimit})
	r.blocks(Pending, 1)
	r.keepsParts(0)
	r.answers(0, grantsParts(10, 10))
	r.tick(partsRenewInterval)
	if got := r.keepsParts(10).Corrections; !slices.Equal(got, []Correction{{partsLimit, 7, 0}}) {
		t.Errorf("corrections are %v, want 7 credits", got)
	}
}

func TestAutonomyOfParts(t *testing.T) {
	r := newPartsRig(t)
	r.tick(10 * time.Second)
	want := Life(time.Minute, DefaultMaxClockDriftPPM) - 10*time.Second
	if got, ok := r.h.Autonomy(r.now); !ok || got != want {
		t.Errorf("autonomy is %v, want %v", got, want)
	}
	for range 100 {
		r.h.Admit(r.now, Cost{1})
	}
	if got, _ := r.h.Autonomy(r.now); got != 0 {
		t.Errorf("autonomy under overload is %v", got)
	}
}

// The caller closes a detached session, which releases its parts to other holders.
func TestHolderWithPartsKeepsItsSession(t *testing.T) {
	r := newPartsRig(t)
	r.tick(30 * time.Second)
	if _, detached := r.h.Detach(r.now); detached {
		t.Error("the holder gave up its session")
	}
}

// Balance.Reset ignores parts, so those of other holders are still charged afterwards.
func TestQuotaExcludesThePartsOfOthers(t *testing.T) {
	r := newPartsRig(t)
	r.tick(partsRenewInterval)
	r.keepsParts(10)
	a := grantsParts(10, 10)
	a.Balances = []Balance{{Left: 50, Reset: 1}}
	r.answers(time.Millisecond, a)
	if got := r.h.QuotaOf(r.now, 0).Remaining; got != 60 {
		t.Errorf("%d credits remain, want 60", got)
	}
}

func TestPartsAreTimedFromTheSend(t *testing.T) {
	r := newPartsRig(t)
	r.tick(partsRenewInterval)
	r.keepsParts(10)
	r.answers(5*time.Second, grantsParts(10, 10))
	r.tick(Life(time.Minute, DefaultMaxClockDriftPPM) - 5*time.Second - 1)
	r.blocks(Admitted, 1)
	r.tick(1)
	r.blocks(Pending, 1)
}
