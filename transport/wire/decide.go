package wire

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeDecide converts a batch of direct decisions, without the fields that the leader sets. The
// message shares b.Items.
func EncodeDecide(b direct.Batch) *leasedv1.DecideRequest {
	out := &leasedv1.DecideRequest{Serial: b.Serial, Floor: b.Floor, TtlNanos: int64(b.TTL),
		Items: b.Items}
	for _, s := range b.Sessions {
		out.Sessions = append(out.Sessions,
			&leasedv1.DecideSession{Session: uint64(s.ID), Revision: s.Revision})
	}
	for _, u := range b.Unused {
		out.Unused = append(out.Unused, &leasedv1.UnusedGrant{Serial: u.Serial, Item: uint32(u.Item)})
	}
	encodeHolds(out, &b)
	return out
}

// DecodeDecide converts and validates a batch of direct decisions. The batch shares the items of
// the message.
func DecodeDecide(in *leasedv1.DecideRequest) (direct.Batch, error) {
	b := direct.Batch{Serial: in.GetSerial(), Floor: in.GetFloor(),
		TTL: time.Duration(in.GetTtlNanos()), Items: in.GetItems()}
	if err := checkLen("sessions", len(in.GetSessions()), direct.MaxSessions); err != nil {
		return b, err
	}
	if err := checkLen("unused", len(in.GetUnused()), direct.MaxUnused); err != nil {
		return b, err
	}
	for i, s := range in.GetSessions() {
		if s.GetSession() == 0 {
			return b, fmt.Errorf("sessions[%d].session: is 0, must be at least 1", i)
		}
		b.Sessions = append(b.Sessions,
			direct.Session{ID: lease.SessionID(s.GetSession()), Revision: s.GetRevision()})
	}
	for i, u := range in.GetUnused() {
		if u.GetItem() >= direct.MaxItems { // before it becomes an int
			return b, fmt.Errorf("unused[%d].item: is %d, must be in 0..%d",
				i, u.GetItem(), direct.MaxItems-1)
		}
		b.Unused = append(b.Unused, direct.ItemID{Serial: u.GetSerial(), Item: int(u.GetItem())})
	}
	if err := decodeHolds(&b, in); err != nil {
		return b, err
	}
	return b, b.Validate()
}

// EncodeDecided converts the response to a batch of direct decisions. The message shares r.Answers.
func EncodeDecided(r direct.Response) *leasedv1.DecideResponse {
	out := &leasedv1.DecideResponse{Outcome: outcomes[r.Outcome], Session: uint32(r.Session),
		Revision: r.Revision, Answers: r.Answers, ElapsedNanos: int64(r.Elapsed), Confirm: r.Confirm,
		DriftPpm: r.DriftPPM, Holds: r.Holds}
	for _, ttl := range r.Renewed {
		out.RenewedNanos = append(out.RenewedNanos, int64(ttl))
	}
	return out
}

// DecodeDecided converts the response to a batch of direct decisions. It does not know the batch:
// the caller checks Session against it, and the answers as it reads them with direct.AnswerReader.
func DecodeDecided(in *leasedv1.DecideResponse) (direct.Response, error) {
	r := direct.Response{Outcome: outcomeOf[in.GetOutcome()], Session: int(in.GetSession()),
		Revision: in.GetRevision(), Answers: in.GetAnswers(),
		Elapsed: time.Duration(in.GetElapsedNanos()), Confirm: in.GetConfirm(),
		DriftPPM: in.GetDriftPpm(), Holds: in.GetHolds()}
	for _, ttl := range in.GetRenewedNanos() {
		r.Renewed = append(r.Renewed, time.Duration(ttl))
	}
	switch {
	case r.Outcome == 0 || r.Outcome == lease.Denied || r.Outcome == lease.TooLarge:
		return r, fmt.Errorf("outcome: is %s, must be an outcome of a whole batch", in.GetOutcome())
	case in.GetSession() >= direct.MaxSessions:
		return r, fmt.Errorf("session: is %d, must be below %d", in.GetSession(), direct.MaxSessions)
	case r.Elapsed < 0:
		return r, fmt.Errorf("elapsed: is %s, must not be negative", r.Elapsed)
	}
	return r, CheckDrift(r.DriftPPM)
}
