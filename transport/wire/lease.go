package wire

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Session is a session as the coordinator opened it.
type Session struct {
	ID       lease.SessionID // never 0
	Revision uint64          // of the budget
	Limits   []budget.Limit
	Lives    []uint64      // of each of Limits; none if the coordinator does not tell them
	Levels   budget.Levels // which budget each of Limits belongs to
	Rules    budget.Rules
	DriftPPM int64 // the cluster's rho
	// Parent says that this is a parent session: see lease.Open. Template is then the budget's key
	// template, or empty if the key is the label "key".
	Parent   bool
	Template string
}

// EncodeSession converts the answer to OpenSession.
func EncodeSession(s Session) *leasedv1.OpenSessionResponse {
	return &leasedv1.OpenSessionResponse{
		Session:  uint64(s.ID),
		Revision: s.Revision,
		Limits:   EncodeLimits(s.Limits),
		Lives:    s.Lives,
		Levels:   encodeLevels(s.Levels),
		DriftPpm: s.DriftPPM,
		Rules:    EncodeRules(s.Rules),
		Parent:   s.Parent,
		Template: s.Template,
		Direct:   true, // clients use it to recognize a cluster that they support
	}
}

// DecodeSession converts the answer to OpenSession.
func DecodeSession(in *leasedv1.OpenSessionResponse) (s Session, err error) {
	s = Session{
		ID:       lease.SessionID(in.GetSession()),
		Revision: in.GetRevision(),
		DriftPPM: in.GetDriftPpm(),
		Parent:   in.GetParent(),
		Template: in.GetTemplate(),
	}
	if s.ID == 0 {
		return s, errors.New("session: is 0, must be at least 1")
	}
	if _, err := budget.ParseTemplate(s.Template); s.Template != "" && err != nil {
		return s, fmt.Errorf("template: is %.40q, must be %w", s.Template, err)
	}
	if err = CheckDrift(s.DriftPPM); err != nil {
		return s, err
	}
	if s.Limits, s.Rules, err = decodePolicy(in.GetLimits(), in.GetRules()); err != nil {
		return s, err
	}
	s.Lives = decodeLives(in.GetLives(), s.Limits)
	s.Levels, err = decodeLevels(in.GetLevels(), s.Limits)
	s.Rules = rulesForLevels(s.Rules, s.Levels)
	return s, err
}

// decodeLives returns the lives of limits. They are only of use if there is one for each, and a
// coordinator that tells others is taken for one that tells none.
func decodeLives(lives []uint64, limits []budget.Limit) []uint64 {
	if len(lives) != len(limits) {
		return nil
	}
	return lives
}

// CheckDrift returns an error if ppm is no bound that a cluster may have for the drift of clocks.
func CheckDrift(ppm int64) error {
	if ppm < 0 || ppm > lease.MaxMaxClockDriftPPM {
		return fmt.Errorf("max clock drift %d ppm, allowed is 0..%d", ppm, lease.MaxMaxClockDriftPPM)
	}
	return nil
}

// EncodeRequest converts what a holder asks for.
func EncodeRequest(r lease.Request) *leasedv1.AcquireRequest {
	out := &leasedv1.AcquireRequest{
		Session:  uint64(r.Session),
		Seq:      r.Seq,
		Revision: r.Revision,
		Returns:  EncodeReturns(r.Returns),
		Ended:    r.Ended,
		Spent:    EncodeSpent(r.Spent),
		Open:     encodeOpen(r.Open),
		Parts:    EncodePartsAsks(r.Parts),

		Corrections: EncodeCorrections(r.Corrections),
		WaitNanos:   int64(r.Wait),
		WaitedNanos: int64(r.Waited),
	}
	for _, a := range r.Asks {
		out.Asks = append(out.Asks, &leasedv1.Ask{
			Limit: uint32(a.Limit), Need: int64(a.Need), Want: int64(a.Want),
			Lease: uint64(a.Lease), Keep: int64(a.Keep), HeldBelow: a.HeldBelow,
			TtlNanos: int64(a.TTL), Due: int64(a.Due), Spare: a.Spare, Standby: a.Standby,
		})
	}
	return out
}

// DecodeRequest converts what a holder asks for. The state machine accepts its form.
func DecodeRequest(in *leasedv1.AcquireRequest) (r lease.Request, err error) {
	r = lease.Request{
		Session:  lease.SessionID(in.GetSession()),
		Seq:      in.GetSeq(),
		Revision: in.GetRevision(),
		Wait:     min(time.Duration(in.GetWaitNanos()), budget.MaxWait),
		Waited:   min(time.Duration(in.GetWaitedNanos()), budget.MaxWait),
	}
	switch {
	case r.Wait < 0 || r.Waited < 0:
		return r, fmt.Errorf("wait %s, waited %s: must not be negative", r.Wait, r.Waited)
	case in.GetOpen() != nil:
		if r.Open, err = decodeOpen(in); err != nil {
			return r, err
		}
	case r.Session == 0:
		return r, errors.New("session: is 0, must be at least 1")
	case r.Seq == 0:
		return r, errors.New("seq: is 0, must be at least 1")
	}
	if r.Returns, err = DecodeReturns(in.GetReturns()); err != nil {
		return r, err
	}
	if err = checkLen("asks", len(in.GetAsks()), budget.MaxLimits); err != nil {
		return r, err
	}
	if err = checkLen("holdings", len(in.GetHoldings()), budget.MaxLimits); err != nil {
		return r, err
	}
	var seen [budget.MaxLimits]bool
	for i, w := range in.GetAsks() {
		if w.GetLimit() >= budget.MaxLimits { // before it becomes an int
			return r, fmt.Errorf("asks[%d].limit: is %d, must be below %d",
				i, w.GetLimit(), budget.MaxLimits)
		}
		a := lease.Ask{Limit: int(w.GetLimit()), Need: budget.Credits(w.GetNeed()),
			Want: budget.Credits(w.GetWant()), Lease: lease.ID(w.GetLease()),
			Keep: budget.Credits(w.GetKeep()), TTL: time.Duration(w.GetTtlNanos()),
			HeldBelow: w.GetHeldBelow(), Due: budget.Credits(w.GetDue()),
			Spare: w.GetSpare(), Standby: w.GetStandby()}
		if seen[a.Limit] {
			return r, fmt.Errorf("asks[%d].limit: a second ask of limit %d", i, a.Limit)
		}
		if err := checkAsk(a); err != nil {
			return r, fmt.Errorf("asks[%d]: %w", i, err)
		}
		seen[a.Limit] = true
		r.Asks = append(r.Asks, a)
	}
	r.Ended = in.GetEnded()
	if err := checkLen("ended", len(r.Ended), budget.MaxLimits); err != nil {
		return r, err
	}
	if r.Corrections, err = DecodeCorrections(in.GetCorrections()); err != nil {
		return r, err
	}
	if asks := in.GetParts(); len(asks) > 0 {
		if r.Parts, err = DecodePartsAsks(asks); err != nil {
			return r, err
		}
	}
	r.Spent, err = DecodeSpent(in.GetSpent())
	return r, err
}

// EncodeSpent converts a holder's reports of when it spent credits.
func EncodeSpent(spent []lease.Spent) []*leasedv1.Spent {
	out := make([]*leasedv1.Spent, len(spent))
	for i, s := range spent {
		out[i] = &leasedv1.Spent{Lease: uint64(s.Lease), Window: int64(s.Window), Tick: int32(s.Tick),
			Amount: int64(s.Amount), EarlyNanos: int64(s.Early)}
	}
	return out
}

// DecodeSpent converts a holder's reports of when it spent credits.
func DecodeSpent(in []*leasedv1.Spent) (out []lease.Spent, err error) {
	if err := checkLen("spent", len(in), lease.MaxSpent); err != nil {
		return nil, err
	}
	for i, w := range in {
		s := lease.Spent{Lease: lease.ID(w.GetLease()), Window: budget.Window(w.GetWindow()),
			Tick: int(w.GetTick()), Amount: budget.Credits(w.GetAmount()),
			Early: time.Duration(w.GetEarlyNanos())}
		switch {
		case s.Lease == 0:
			return nil, fmt.Errorf("spent[%d].lease: is 0, must be at least 1", i)
		case s.Window < 0:
			return nil, fmt.Errorf("spent[%d].window: is %d, must not be negative", i, s.Window)
		case s.Tick < 0 || s.Tick >= budget.Ticks-1:
			return nil, fmt.Errorf("spent[%d].tick: is %d, must be 0..%d", i, s.Tick, budget.Ticks-2)
		case s.Amount < 1 || s.Amount > budget.MaxAmount:
			return nil, fmt.Errorf("spent[%d].amount: is %d, must be 1..%d", i, s.Amount, budget.MaxAmount)
		case s.Early < 0 || s.Early > budget.MaxWait:
			return nil, fmt.Errorf("spent[%d].early: is %s, must be 0s..%s", i, s.Early, budget.MaxWait)
		}
		out = append(out, s)
	}
	return out, nil
}

func checkAsk(a lease.Ask) error {
	leastWant := max(1, a.Need)
	if a.Keep > 0 { // a heartbeat may want nothing more
		leastWant = a.Need
	}
	switch {
	case a.Keep < 0 || a.Keep > budget.MaxSlotHolders || (a.Keep > 0) != (a.Lease > 0):
		return fmt.Errorf("keep %d of lease %d: must be 1..%d of a lease, or neither",
			a.Keep, a.Lease, budget.MaxSlotHolders)
	case a.Need < 0 || a.Want < leastWant || a.Want > budget.MaxAmount:
		return fmt.Errorf("need %d, want %d: must be 0 <= need <= want and 1 <= want <= %d",
			a.Need, a.Want, budget.MaxAmount)
	case a.Due < 0 || a.Due > a.Want:
		return fmt.Errorf("due %d: must be 0..%d, which is wanted", a.Due, a.Want)
	case a.TTL < 0 || a.TTL > budget.MaxPer:
		return fmt.Errorf("ttl %s: must be 0s..%s", a.TTL, budget.MaxPer)
	}
	return nil
}

// EncodeReturns converts credits that a holder gives back.
func EncodeReturns(returns []lease.Return) []*leasedv1.Return {
	out := make([]*leasedv1.Return, len(returns))
	for i, r := range returns {
		out[i] = &leasedv1.Return{
			Lease: uint64(r.Lease), Window: int64(r.Window), Amount: int64(r.Amount), Keep: int64(r.Keep),
		}
	}
	return out
}

// DecodeReturns converts credits that a holder gives back.
func DecodeReturns(in []*leasedv1.Return) (out []lease.Return, err error) {
	if err := checkLen("returns", len(in), lease.MaxReturns); err != nil {
		return nil, err
	}
	for i, w := range in {
		r := lease.Return{
			Lease:  lease.ID(w.GetLease()),
			Window: budget.Window(w.GetWindow()),
			Amount: budget.Credits(w.GetAmount()),
			Keep:   budget.Credits(w.GetKeep()),
		}
		switch {
		case r.Keep < 0 || r.Keep > budget.MaxAmount:
			return nil, fmt.Errorf("returns[%d].keep: is %d, must be 0..%d", i, r.Keep, budget.MaxAmount)
		case r.Lease == 0:
			return nil, fmt.Errorf("returns[%d].lease: is 0, must be at least 1", i)
		case r.Window < 0:
			return nil, fmt.Errorf("returns[%d].window: is %d, must not be negative", i, r.Window)
		case r.Amount < 1 || r.Amount > budget.MaxAmount:
			return nil, fmt.Errorf("returns[%d].amount: is %d, must be 1..%d",
				i, r.Amount, budget.MaxAmount)
		}
		out = append(out, r)
	}
	return out, nil
}
