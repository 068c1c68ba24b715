package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// reservationsServer is what callers that hold no leases call.
type reservationsServer struct {
	leasedv1.UnimplementedReservationsServer
	*Server
}

var _ leasedv1.ReservationsServer = (*reservationsServer)(nil)

// Reserve charges a cost to a budget.
func (s *reservationsServer) Reserve(
	ctx context.Context, req *leasedv1.ReserveRequest,
) (*leasedv1.ReserveResponse, error) {
	reserve, err := parseReserve(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ReserveResponse, error) {
		res, err := s.coordinator.Propose(ctx, fsm.Command{Reserve: &reserve})
		if err != nil {
			return nil, toStatus(err)
		}
		switch res.Code {
		case fsm.CodeDone:
			return &leasedv1.ReserveResponse{Reservation: s.reservation(res.Reservation)}, nil
		case fsm.CodeDenied:
			return &leasedv1.ReserveResponse{Denied: &leasedv1.Refusal{Budget: res.Detail,
				Limit: wire.EncodeLimit(res.Limits[0]), Left: int64(res.Denial.Left),
				RetryAfterNanos: int64(res.Denial.RetryAfter), Guess: res.Denial.Guess}}, nil
		case fsm.CodeTooLarge:
			return &leasedv1.ReserveResponse{TooLarge: &leasedv1.Refusal{Budget: res.Detail,
				Limit: wire.EncodeLimit(res.Limits[0]), Need: int64(res.Need)}}, nil
		}
		return nil, refusal(res, fmt.Sprintf("reserve from budget %q", reserve.Whom.Budget))
	}
	return call(ctx, s.Server, leasedv1.Reservations_Reserve_FullMethodName, req, decide)
}

// Settle says what was used of a reservation.
func (s *reservationsServer) Settle(
	ctx context.Context, req *leasedv1.SettleRequest,
) (*leasedv1.SettleResponse, error) {
	id, err := parseReservationID(req.GetId())
	if err != nil {
		return nil, invalid(err)
	}
	settle := fsm.Settle{ID: id, Used: wire.DecodeCost(req.GetUsed()), Cancel: req.GetCancel()}
	if p := settle.Problem(); p != "" {
		return nil, invalid(errors.New(p))
	}
	decide := func(ctx context.Context) (*leasedv1.SettleResponse, error) {
		res, err := s.commit(ctx, fsm.Command{Settle: &settle}, "settle")
		if err != nil {
			return nil, err
		}
		return &leasedv1.SettleResponse{Reservation: s.reservation(res.Reservation)}, nil
	}
	return call(ctx, s.Server, leasedv1.Reservations_Settle_FullMethodName, req, decide)
}

// GetReservation reads a reservation.
func (s *reservationsServer) GetReservation(
	ctx context.Context, req *leasedv1.GetReservationRequest,
) (*leasedv1.GetReservationResponse, error) {
	id, err := parseReservationID(req.GetId())
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetReservationResponse, error) {
		var found fsm.ReservationStatus
		known := false
		err := s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
			found, known = st.Reservation(id, now)
		})
		if err != nil {
			return nil, toStatus(err)
		}
		if !known {
			return nil, refusal(fsm.Result{Code: fsm.CodeUnknownReservation}, "get reservation")
		}
		return &leasedv1.GetReservationResponse{Reservation: s.reservation(&found)}, nil
	}
	return call(ctx, s.Server, leasedv1.Reservations_GetReservation_FullMethodName, req, decide)
}

// reservationStates are the states of the state machine on the wire.
var reservationStates = map[fsm.ReservationState]leasedv1.ReservationState{
	fsm.ReservationOpen:      leasedv1.ReservationState_RESERVATION_STATE_OPEN,
	fsm.ReservationSettled:   leasedv1.ReservationState_RESERVATION_STATE_SETTLED,
	fsm.ReservationCancelled: leasedv1.ReservationState_RESERVATION_STATE_CANCELLED,
	fsm.ReservationExpired:   leasedv1.ReservationState_RESERVATION_STATE_EXPIRED,
}

func (s *Server) reservation(r *fsm.ReservationStatus) *leasedv1.Reservation {
	return &leasedv1.Reservation{
		State:      reservationStates[r.State],
		Budget:     r.Budget,
		Cost:       wire.EncodeCost(r.Cost),
		Used:       wire.EncodeCost(r.Used),
		BeginNanos: int64(r.Begin),
		LeftNanos:  int64(r.Left),
		Seq:        r.Seq,
		DriftPpm:   s.driftPPM,
		Shadowed:   r.Shadowed,
	}
}

// defaultReservationLifetime is the lifetime of a reservation that names none.
const defaultReservationLifetime = 15 * time.Minute

func parseReserve(req *leasedv1.ReserveRequest) (fsm.Reserve, error) {
	id, err := parseReservationID(req.GetId())
	if err != nil {
		return fsm.Reserve{}, err
	}
	whom, err := parseOpenSession(&leasedv1.OpenSessionRequest{Budget: req.GetBudget(),
		Key: req.GetKey(), Labels: req.GetLabels(), Priority: req.GetPriority(),
		Amount: req.GetAmount()})
	if err != nil {
		return fsm.Reserve{}, err
	}
	reserve := fsm.Reserve{ID: id, Whom: whom, Cost: wire.DecodeCost(req.GetCost()), Seq: req.GetSeq(),
		Lifetime: cmp.Or(time.Duration(req.GetLifetimeNanos()), defaultReservationLifetime),
		TTL:      time.Duration(req.GetTtlNanos()), HonorsShadowMode: req.GetHonorsShadowMode()}
	if other := req.GetInstead(); len(other) > 0 {
		instead, err := parseReservationID(other)
		if err != nil {
			return fsm.Reserve{}, fmt.Errorf("instead: %w", err)
		}
		reserve.Instead = &instead
	}
	if p := reserve.Problem(); p != "" {
		return fsm.Reserve{}, errors.New(p)
	}
	return reserve, nil
}

// parseReservationID returns the hash of an id, which is all that anybody else gets to see.
func parseReservationID(id []byte) (hash fsm.ReservationID, err error) {
	if len(id) != len(hash) {
		return hash, fmt.Errorf("id: has %d bytes, must have %d random ones", len(id), len(hash))
	}
	return fsm.ReservationID(direct.ID(id).Hash()), nil
}
