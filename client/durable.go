package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/queuedepth"
	"github.com/leased-io/leased/transport/wire"
)

// Reservations manages reservations that are stored in the cluster. Use it in a serverless function
// or script that exits before the cost is known, or when one process settles what another reserved.
// A Limiter is faster, because each call here is a round trip and a Raft log entry.
//
//	id := client.NewReservationID() // pass it to the process that settles
//	r, err := c.Reservations().Reserve(ctx, id, "llm", client.Cost{"requests": 1, "tokens": 4096})
//	if err != nil {
//		return err
//	}
//	... // start the work within r.BeginWithin()
//	_, err = c.Reservations().Settle(ctx, id, client.Cost{"tokens": 612})
//
// All calls are idempotent and can be retried from any process through any node: a reservation is
// charged once and settled once. It survives process and node failures. If a call times out
// although the cluster responds, its error matches ErrOverloaded as well as ErrUnavailable.
type Reservations struct {
	client *Client
	amount budget.Credits // see WithAmount
}

// Reservations returns a client for reservations that are stored in the cluster. It does not need
// to be closed.
func (c *Client) Reservations() Reservations { return Reservations{client: c} }

// Reservations returns Client.Reservations of the limiter's client, with a key's amount. Status
// identifies the account.
func (h handle) Reservations() Reservations {
	if h.setup == nil {
		return Reservations{}
	}
	_, amount := h.split()
	return h.client.Reservations().WithAmount(int64(amount))
}

// Closed returns a channel that is closed when the client is closed. Its reservations stay open.
func (r Reservations) Closed() <-chan struct{} {
	if r.client == nil || r.client.cluster == nil {
		return lostAlready
	}
	return r.client.cluster.Closed()
}

// ReservationID identifies a reservation in the cluster, as 32 hex digits. It is a secret, because
// any client that has it can settle the reservation. The cluster stores only its hash.
type ReservationID string

// NewReservationID returns a random ID.
func NewReservationID() ReservationID {
	var id [16]byte
	rand.Read(id[:]) // it never fails
	return ReservationID(hex.EncodeToString(id[:]))
}

// LogValue redacts the ID in logs.
func (ReservationID) LogValue() slog.Value { return slog.StringValue("secret") }

func (id ReservationID) bytes() ([]byte, error) {
	b, err := hex.DecodeString(string(id))
	if err != nil || len(b) != 16 {
		return nil, rpc.Invalidf("reservation id: has %d characters, must be 32 hex digits", len(id))
	}
	return b, nil
}

// ReservationState is the state of a reservation in the cluster.
type ReservationState string

// The states of a reservation in the cluster.
const (
	ReservationOpen      ReservationState = "open"
	ReservationSettled   ReservationState = "settled"
	ReservationCancelled ReservationState = "cancelled"
	// ReservationExpired means that the reservation was not settled within its lifetime, and counts as
	// fully used.
	ReservationExpired ReservationState = "expired"
)

// HeldReservation is a snapshot of a reservation that is stored in the cluster.
type HeldReservation struct {
	State  ReservationState
	Budget string
	Cost   Cost
	Used   Cost // set once the reservation is no longer open
	// EndsIn is the remaining lifetime, in cluster time.
	EndsIn time.Duration
	// Shadowed reports that a limit in shadow mode would have denied the reservation, which is
	// therefore charged to the enforced limits only.
	Shadowed bool

	seq   uint64
	clock *clock
	from  lease.Reading
	begin time.Duration
}

// BeginWithin returns the time left in which to start the reserved work. If it is 0, starting the
// work would be outside the budget's guarantee. Once started, the work can take any amount of time.
func (r *HeldReservation) BeginWithin() time.Duration {
	if r.clock == nil {
		return 0
	}
	now := r.clock.now()
	passed := max(now.Mono-r.from.Mono, now.Wall-r.from.Wall) // R6
	return max(0, r.begin-time.Duration(passed))
}

// Reserve waits until all of cost is charged to the budget and its ancestors, as a single
// admission. If there are too few credits, it retries when more are expected; callers are not
// queued in order. The reserved work must start within BeginWithin, which has not elapsed when
// Reserve returns. An ID therefore covers one start of the work. A metric may cost 0, and can still
// be settled with usage.
//
// The options that apply are WithKey, WithLabels, WithPriority and ReservationLifetime (1 second to
// 24 hours). Errors match ErrDenied or ErrUnavailable together with ctx's error, ErrTooLarge,
// ErrUnknownBudget, ErrClosed, or ErrInvalid (the cost is not valid for the budget, the budget has
// slots, or the ID belongs to another reservation). If the ID's reservation is no longer open, the
// error is ErrSettled or ErrExpired. After ErrUnavailable the reservation may exist: call Cancel,
// or it counts as fully used when it expires. For a denial, see DeniedError.StillReserved.
func (r Reservations) Reserve(
	ctx context.Context, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	return r.reserve(ctx, id, budget, cost, opts, WaitForCredits)
}

// TryReserve is like Reserve, but returns a *DeniedError instead of waiting for credits.
func (r Reservations) TryReserve(
	ctx context.Context, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	return r.reserve(ctx, id, budget, cost, opts, WaitForDecision)
}

const (
	// leastAskAgain and mostAskAgain bound the pause after a refusal. The cluster does not notify
	// these callers of refunds, so they find them after the longer one.
	leastAskAgain = 10 * time.Millisecond
	mostAskAgain  = 500 * time.Millisecond
	// minBeginWithin is the time beyond the round trip that a reservation requests for starting its
	// work.
	minBeginWithin = 10 * time.Millisecond
)

func (r Reservations) reserve(
	ctx context.Context, id ReservationID, name string, cost Cost, opts []LimiterOption,
	p WaitPolicy,
) (*HeldReservation, error) {
	req, err := reserveRequest(id, name, cost, opts)
	if err != nil {
		return nil, rpc.Named("reserve from budget", name, err)
	}
	var waiting *queuedepth.Waiter
	defer func() { waiting.Leave() }()
	for {
		got, refused, err := r.ask(ctx, req)
		wait := leastAskAgain
		switch {
		case refused != nil:
			wait = min(max(wait, refused.wait), mostAskAgain)
			if p != WaitForCredits || refused.tooLarge {
				return nil, err
			}
			wait = r.skipLateRetry(ctx, wait)
			if waiting == nil {
				of := account{key: req.GetKey(), labels: req.GetLabels()}
				waiting = r.client.depth.Join(of.inBudget(name), queuedepth.TicketOf(ctx), nil)
			}
		case err != nil || got.BeginWithin() > 0:
			return got, err
		default: // the answer came too late: once the coordinator agrees, it is charged anew
			req.Seq, err = got.seq+1, ErrPending
			req.TtlNanos = int64(min(2*time.Duration(req.GetTtlNanos()), budget.MaxPer))
		}
		if ended := r.client.cluster.Pause(ctx, wait); ended != nil {
			return nil, rpc.Errorf("%w: %w", ended, err)
		}
	}
}

// skipLateRetry extends a pause beyond ctx's deadline if the retry would not be answered in time.
// The caller then gets the denial, and not an unknown outcome.
func (r Reservations) skipLateRetry(ctx context.Context, wait time.Duration) time.Duration {
	margin := 2*r.client.batcher.RoundTrip().Smoothed + time.Millisecond
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= wait+margin {
		return wait + 2*margin
	}
	return wait
}

// Replace reserves credits for work that has already started and atomically cancels another
// reservation, so that no other client can take the credits in between. Use it when the ID becomes
// known late, such as the ID of a job that was reserved for and then started elsewhere. Any process
// that sees the job finish can then settle it.
//
// The new reservation may use the credits of the old one. If it is denied, the old one stays open
// and charged, and must still be settled.
//
// Replace is idempotent, and any client can retry it. If the old reservation is already closed or
// never existed, a retry charges nothing more. Options and errors are those of TryReserve.
// BeginWithin does not apply.
func (r Reservations) Replace(
	ctx context.Context, other, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	req, err := reserveRequest(id, budget, cost, opts)
	if err == nil {
		req.Instead, err = other.bytes()
	}
	if err != nil {
		return nil, rpc.Named("reserve from budget", budget, err)
	}
	got, _, err := r.ask(ctx, req)
	return got, err
}

func reserveRequest(
	id ReservationID, name string, cost Cost, opts []LimiterOption,
) (*leasedv1.ReserveRequest, error) {
	raw, err := id.bytes()
	if err != nil {
		return nil, err
	}
	o, err := optionsOfOne(opts)
	if err != nil {
		return nil, err
	}
	whom, err := o.account()
	if err != nil {
		return nil, err
	}
	return &leasedv1.ReserveRequest{Id: raw, Budget: name, Key: whom.key, Labels: whom.labels,
		Priority: string(whom.priority), Cost: cost, LifetimeNanos: int64(o.reservationLifetime)}, nil
}

// refusal is a limit that has too little.
type refusal struct {
	*leasedv1.Refusal
	tooLarge bool
	wait     time.Duration
}

// error returns the refusal as an admission on the named budget is told it.
func (r *refusal) error(name string) error {
	limit, err := wire.DecodeLimit(r.GetLimit())
	switch {
	case err != nil:
		return err
	case r.tooLarge:
		return &TooLargeError{Budget: name, LimitOf: r.GetBudget(), Metric: limit.Metric,
			Kind: limit.Kind, Per: limit.Per, Zone: limit.Zone, Amount: limit.Bound(),
			Cost: budget.Credits(r.GetNeed())}
	}
	denied := &DeniedError{Budget: name, LimitOf: r.GetBudget(), Metric: limit.Metric,
		Kind: limit.Kind, Per: limit.Per, Zone: limit.Zone, Left: budget.Credits(r.GetLeft()),
		RetryAfter: r.wait, Blocked: limit.Blocked, KeyBlocked: limit.KeyBlocked}
	if r.GetGuess() {
		denied.RetryAfter = 0
	}
	return denied
}

// ask makes one request until it is decided. The error is nil if the reservation is open.
func (r Reservations) ask(
	ctx context.Context, req *leasedv1.ReserveRequest,
) (got *HeldReservation, refused *refusal, err error) {
	req.Amount, req.HonorsShadowMode = int64(r.amount), recorder.HonorsShadowMode(ctx)
	epoch := r.client.denialsEpoch()
	err = r.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		req.TtlNanos = max(req.GetTtlNanos(),
			int64(r.client.batcher.RoundTrip().Timeout()+minBeginWithin))
		from := r.client.clock.now() // R7
		resp, err := node.Reservations().Reserve(ctx, req)
		if rpc.IsBudgetFull(err) {
			return rpc.RefuseFull(err)
		} else if err != nil {
			return err
		}
		r.client.batcher.RecordRoundTrip(time.Duration(r.client.clock.now().Mono - from.Mono))
		got, refused = nil, nil
		switch {
		case resp.GetReservation() != nil:
			got = r.held(resp.GetReservation(), from)
		case resp.GetDenied() != nil:
			refused = &refusal{Refusal: resp.GetDenied(),
				wait: time.Duration(resp.GetDenied().GetRetryAfterNanos())}
		default:
			refused = &refusal{Refusal: resp.GetTooLarge(), tooLarge: true}
		}
		return nil
	})
	if err == nil {
		r.rememberAnswer(req, refused, epoch)
	} else if errors.Is(err, rpc.ErrFull) {
		err = overloadError{err}
	}
	switch {
	case err != nil:
	case refused != nil:
		err = refused.error(req.GetBudget())
		if denied, ok := errors.AsType[*DeniedError](err); ok {
			denied.StillReserved = req.GetSeq() > 0
		}
		return nil, refused, err
	case got.State == ReservationExpired:
		err = ErrExpired
	case got.State != ReservationOpen:
		err = ErrSettled
	}
	if err != nil {
		return got, nil, rpc.Named("reserve from budget", req.GetBudget(), err)
	}
	return got, nil, nil
}

// Settle reports the actual usage, with the same names as the reserved cost. A metric that actual
// omits counts as used as reserved, so Settle(ctx, id, nil) reports that everything was used.
//
// Unused credits are refunded immediately, and only to the window that was charged. Usage beyond
// the reservation is charged against the remaining credits. The rest becomes debt of the account,
// capped at one full limit, which is repaid before more credits of that limit are granted.
//
// Only the first Settle or Cancel takes effect. A retry changes nothing and returns the same result
// for 10 minutes. The error is ErrSettled if the reservation was settled with a different usage,
// and ErrExpired after its lifetime, when it counts as fully used. Errors also match
// ErrUnknownReservation, ErrInvalid, ErrClosed, or ErrUnavailable together with ctx's error.
func (r Reservations) Settle(
	ctx context.Context, id ReservationID, actual Cost,
) (*HeldReservation, error) {
	return r.settle(ctx, id, &leasedv1.SettleRequest{Used: actual})
}

// Cancel settles a reservation with zero usage. Errors are those of Settle.
func (r Reservations) Cancel(ctx context.Context, id ReservationID) error {
	_, err := r.settle(ctx, id, &leasedv1.SettleRequest{Cancel: true})
	return err
}

func (r Reservations) settle(
	ctx context.Context, id ReservationID, req *leasedv1.SettleRequest,
) (got *HeldReservation, err error) {
	if req.Id, err = id.bytes(); err != nil {
		return nil, err
	}
	err = r.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Reservations().Settle(ctx, req)
		got = r.held(resp.GetReservation(), lease.Reading{})
		return err
	})
	switch {
	case err != nil:
		return nil, rpc.Errorf("settle reservation: %w", err)
	case got.State == ReservationExpired:
		return got, rpc.Errorf("settle reservation: %w", ErrExpired)
	}
	for name, n := range got.Cost {
		if used, named := req.Used[name]; req.Cancel {
			n = 0
		} else if named {
			n = used
		}
		if got.Used[name] != n { // by somebody else
			return got, rpc.Errorf("settle reservation: %w", ErrSettled)
		}
	}
	return got, nil
}

// Get reads a reservation, confirmed by the leader. Errors are those of Settle.
func (r Reservations) Get(ctx context.Context, id ReservationID) (got *HeldReservation, err error) {
	raw, err := id.bytes()
	if err != nil {
		return nil, err
	}
	err = r.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		from := r.client.clock.now()
		resp, err := node.Reservations().GetReservation(ctx, &leasedv1.GetReservationRequest{Id: raw})
		got = r.held(resp.GetReservation(), from)
		return err
	})
	if err != nil {
		return nil, rpc.Errorf("get reservation: %w", err)
	}
	return got, nil
}

func (r Reservations) call(
	ctx context.Context, do func(context.Context, *rpc.Node) error,
) error {
	if r.client == nil || r.client.cluster == nil {
		return ErrClosed
	}
	responses := r.client.detector.Responses()
	return r.client.markOverload(r.client.cluster.Call(ctx, do), responses)
}

var reservationStates = map[leasedv1.ReservationState]ReservationState{
	leasedv1.ReservationState_RESERVATION_STATE_OPEN:      ReservationOpen,
	leasedv1.ReservationState_RESERVATION_STATE_SETTLED:   ReservationSettled,
	leasedv1.ReservationState_RESERVATION_STATE_CANCELLED: ReservationCancelled,
	leasedv1.ReservationState_RESERVATION_STATE_EXPIRED:   ReservationExpired,
}

// held returns a reservation of which an attempt that was sent at from was told.
func (r Reservations) held(in *leasedv1.Reservation, from lease.Reading) *HeldReservation {
	drift := max(r.client.driftPPM, in.GetDriftPpm())
	return &HeldReservation{State: reservationStates[in.GetState()], Budget: in.GetBudget(),
		Cost: in.GetCost(), Used: in.GetUsed(), EndsIn: time.Duration(in.GetLeftNanos()),
		Shadowed: in.GetShadowed(), seq: in.GetSeq(), clock: r.client.clock, from: from,
		begin: lease.Life(time.Duration(in.GetBeginNanos()), drift)}
}
