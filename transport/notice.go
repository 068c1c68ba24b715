package transport

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// tellWaiting notifies denied sessions when their turn has come, until the server stops.
func (s *Server) tellWaiting() {
	began := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-s.stopping:
			return
		case <-s.waitlist.Changed():
		case <-timer.C:
		}
		if again := s.waitlist.Tell(time.Since(began)); again > 0 {
			timer.Reset(max(again, minDispatchDelay))
		} else {
			timer.Stop()
		}
	}
}

// notices are what a stream has yet to tell its client beside the answers. A session is told once
// for each answer that it gets, so there are never more than a few for each session.
type notices struct {
	listener *fsm.Listener // nil: there are no notices
	pending  fsm.Notice    // guarded by the exchange's mu
	telling  bool          // likewise: a task sends what is pending
}

// listen begins to listen for the client's sessions, and returns what ends it.
func (x *exchange) listen() (end func()) {
	if x.server.waitlist == nil {
		return func() {}
	}
	x.listener = x.server.waitlist.Listen(x.tell)
	return x.listener.Close
}

// tell has a notice sent. It does not wait for that.
func (x *exchange) tell(n fsm.Notice) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ending {
		return
	}
	x.pending.Again = append(x.pending.Again, n.Again...)
	x.pending.Wanted = append(x.pending.Wanted, n.Wanted...)
	x.pending.Recalled = append(x.pending.Recalled, n.Recalled...)
	if !x.telling && x.server.tasks.begin(x.sendNotices) {
		x.telling = true
		x.underWay++
	}
}

func (x *exchange) sendNotices() {
	defer x.done()
	for {
		x.mu.Lock()
		n := x.pending
		x.pending = fsm.Notice{}
		x.telling = len(n.Again)+len(n.Wanted)+len(n.Recalled) > 0
		telling := x.telling
		x.mu.Unlock()
		if !telling {
			return
		}
		notice := &leasedv1.Notice{Again: numbers(n.Again), Wanted: numbers(n.Wanted)}
		for _, r := range n.Recalled {
			notice.Recalled = append(notice.Recalled,
				&leasedv1.Recall{Session: uint64(r.Session), Limit: uint32(r.Limit)})
		}
		x.send(&leasedv1.ExchangeResponse{Answer: &leasedv1.ExchangeResponse_Notice{Notice: notice}})
	}
}

func numbers(sessions []lease.SessionID) []uint64 {
	out := make([]uint64, len(sessions))
	for i, id := range sessions {
		out[i] = uint64(id)
	}
	return out
}

// answered notes which sessions were refused, and which were served. Either message may be nil.
func (x *exchange) answered(req *leasedv1.AcquireBatchRequest, a *leasedv1.AcquireBatchResponse) {
	if x.listener == nil || len(a.GetResults()) == 0 {
		return
	}
	replies := make([]fsm.Reply, 0, len(a.GetResults()))
	for i, result := range a.GetResults() {
		// A caller that may not use a session is told that it is unknown.
		if answer := result.GetResponse(); answer != nil &&
			answer.GetOutcome() != leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION {
			replies = append(replies, replyTo(req.GetRequests()[i], answer))
		}
	}
	x.listener.Answered(replies)
}

// recordHoldings records what sessions may have left unspent, before their responses are sent.
// Either message may be nil.
func (x *exchange) recordHoldings(
	req *leasedv1.AcquireBatchRequest, a *leasedv1.AcquireBatchResponse,
) {
	var holdings []fsm.Unspent
	for i, result := range a.GetResults() {
		holdings = appendHoldings(holdings, req.GetRequests()[i], result.GetResponse())
	}
	if x.listener != nil {
		x.server.waitlist.RecordHoldings(x.listener, holdings)
	}
}

// answeredBatches notes which direct decisions were denied. Either message may be nil.
func (x *exchange) answeredBatches(
	req *leasedv1.DecideBatchRequest, a *leasedv1.DecideBatchResponse,
) {
	if x.listener == nil || len(a.GetResults()) != len(req.GetRequests()) {
		return
	}
	for i, result := range a.GetResults() {
		if answers := result.GetResponse().GetAnswers(); len(answers) > 0 {
			if b, err := wire.DecodeDecide(req.GetRequests()[i]); err == nil {
				x.server.waitlist.AnsweredBatch(x.listener, &b, answers)
			}
		}
	}
}

func replyTo(req *leasedv1.AcquireRequest, a *leasedv1.AcquireResponse) fsm.Reply {
	r := fsm.Reply{Session: lease.SessionID(req.GetSession()),
		Seq: req.GetSeq(), Revision: max(req.GetRevision(), a.GetRevision())}
	if d := a.GetDenial(); d != nil {
		r.Denied, r.Limit = true, int(d.GetLimit())
		r.RetryAfter = time.Duration(max(d.GetRetryAfterNanos(), d.GetRefilledNanos()))
	}
	granted := a.GetOutcome() == leasedv1.Outcome_OUTCOME_GRANTED
	for _, ask := range req.GetAsks() {
		if r.Denied && int(ask.GetLimit()) == r.Limit {
			r.Need, r.Standby = budget.Credits(ask.GetNeed()), ask.GetStandby()
			if holdings := req.GetHoldings(); r.Limit < len(holdings) {
				r.Prefetches = ask.GetWant() > holdings[r.Limit].GetQueued()
			}
		}
		// An ask that wants nothing only keeps slots.
		r.Served = r.Served || !r.Denied && ask.GetWant() > 0 && granted
		// Clients that set no TTL do not say whether they wait.
		r.NoWait = r.NoWait || ask.GetTtlNanos() > 0 && req.GetWaitNanos() <= 0
		if granted && ask.GetSpare() {
			r.Spare |= 1 << ask.GetLimit()
		}
	}
	return r
}

// appendHoldings appends what a session may have left unspent after a response.
func appendHoldings(
	all []fsm.Unspent, req *leasedv1.AcquireRequest, a *leasedv1.AcquireResponse,
) []fsm.Unspent {
	granted := a.GetOutcome() == leasedv1.Outcome_OUTCOME_GRANTED
	if !granted && a.GetOutcome() != leasedv1.Outcome_OUTCOME_DENIED {
		return all
	}
	credits := func(n int64) budget.Credits { return min(max(0, budget.Credits(n)), budget.MaxAmount) }
	for i, h := range req.GetHoldings() {
		var grant budget.Credits
		for _, g := range a.GetGrants() {
			if int(g.GetLimit()) == i {
				grant += credits(g.GetAmount())
			}
		}
		amount := credits(h.GetUnspent()) + grant
		if granted {
			amount = max(0, amount-credits(h.GetQueued()))
		}
		all = append(all, fsm.Unspent{Session: lease.SessionID(req.GetSession()),
			Revision: max(req.GetRevision(), a.GetRevision()), Limit: i, Amount: amount,
			Standby: credits(h.GetStandby()), Granted: grant})
	}
	return all
}

// minDispatchDelay bounds how often a timer dispatches the queues, so that a cluster clock that
// stands still cannot make the server spin.
const minDispatchDelay = 200 * time.Microsecond
