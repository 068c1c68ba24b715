package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Reservations reserves credits that the cluster holds itself: for a function or a script that
// dies before the cost is known, or for a process that settles what another one has reserved. A
// Limiter is faster, since each call here is a round trip and an entry in the log.
//
//	id := client.NewReservationID() // for whoever settles
//	r, err := c.Reservations().Reserve(ctx, id, "llm", client.Cost{"requests": 1, "tokens": 4096})
//	if err != nil {
//		return err
//	}
//	... // begin within r.BeginWithin()
//	_, err = c.Reservations().Settle(ctx, id, client.Cost{"tokens": 612})
//
// All calls may be repeated, by any process and over any node: a reservation is charged once, and
// settled once. It lives on while processes and nodes fail.
type Reservations struct{ client *Client }

// Reservations returns a client for reservations that the cluster holds. Nothing is to be closed of
// it.
func (c *Client) Reservations() Reservations { return Reservations{c} }

// Reservations is Client.Reservations of the limiter's client. Status names the account.
func (l *Limiter) Reservations() Reservations {
	if l.setup == nil {
		return Reservations{}
	}
	return l.client.Reservations()
}

// Reservations is Client.Reservations of the key's client. Status names the account.
func (k Key) Reservations() Reservations {
	if k.of == nil || k.of.setup == nil {
		return Reservations{}
	}
	return k.of.client.Reservations()
}

// Closed returns a channel that is closed when the client is. What it has reserved lives on.
func (r Reservations) Closed() <-chan struct{} {
	if r.client == nil || r.client.cluster == nil {
		return lostAlready
	}
	return r.client.cluster.Closed()
}

// ReservationID names a reservation that the cluster holds, by 32 hex digits. It is a secret:
// whoever has it may settle. The cluster keeps a hash of it alone.
type ReservationID string

// NewReservationID draws an id.
func NewReservationID() ReservationID {
	var id [16]byte
	rand.Read(id[:]) // it never fails
	return ReservationID(hex.EncodeToString(id[:]))
}

// LogValue keeps the id out of logs.
func (ReservationID) LogValue() slog.Value { return slog.StringValue("secret") }

func (id ReservationID) bytes() ([]byte, error) {
	b, err := hex.DecodeString(string(id))
	if err != nil || len(b) != 16 {
		return nil, rpc.Invalidf("reservation id: has %d characters, must be 32 hex digits", len(id))
	}
	return b, nil
}

// ReservationState says what has become of a reservation that the cluster holds.
type ReservationState string

// The states of a reservation that the cluster holds.
const (
	ReservationOpen      ReservationState = "open"
	ReservationSettled   ReservationState = "settled"
	ReservationCancelled ReservationState = "cancelled"
	// ReservationExpired: nobody settled it in its lifetime, so that all of it counts as used.
	ReservationExpired ReservationState = "expired"
)

// HeldReservation is a reservation that the cluster holds, as it was when it was asked.
type HeldReservation struct {
	State  ReservationState
	Budget string
	Cost   Cost
	Used   Cost // once it is not open any more
	// EndsIn is the rest of its lifetime, in cluster time.
	EndsIn time.Duration

	seq   uint64
	clock *clock
	from  lease.Reading
	begin time.Duration
}

// BeginWithin returns for how long, from now on, what was reserved for may begin. If that is 0 it
// would be outside the budget's bound. It may take as long as it likes.
func (r *HeldReservation) BeginWithin() time.Duration {
	if r.clock == nil {
		return 0
	}
	now := r.clock.now()
	passed := max(now.Mono-r.from.Mono, now.Wall-r.from.Wall) // R6
	return max(0, r.begin-time.Duration(passed))
}

// Reserve waits until all of cost is charged to the budget and to those above it, as one admission
// is. Without credits it asks again when there should be some; nobody has a place in a line. What
// it is for must begin within BeginWithin, which is not over when Reserve returns. So an id stands
// for one beginning.
//
// Of the options, WithKey, WithLabels, WithPriority and ReservationLifetime mean something here:
// the lifetime is 1 s to 24 hours. Errors match ErrDenied or ErrUnavailable with ctx's error,
// ErrTooLarge, ErrUnknownBudget, ErrClosed, or ErrInvalid: the cost does not fit the budget, it has
// slots, or the id is that of another reservation. If the id's reservation is not open any more,
// the error is ErrSettled or ErrExpired. After ErrUnavailable there may be a reservation: Cancel
// it, or all of it counts as used at the end of its lifetime.
func (r Reservations) Reserve(
	ctx context.Context, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	return r.reserve(ctx, id, budget, cost, opts, untilAdmitted)
}

// TryReserve is Reserve for a caller that does not wait for credits: the error is a *DeniedError
// then.
func (r Reservations) TryReserve(
	ctx context.Context, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	return r.reserve(ctx, id, budget, cost, opts, untilDecided)
}

const (
	// leastAskAgain and mostAskAgain bound the pause after a refusal. Credits that others give back
	// are found after the longer one.
	leastAskAgain = 10 * time.Millisecond
	mostAskAgain  = 5 * time.Second
)

func (r Reservations) reserve(
	ctx context.Context, id ReservationID, name string, cost Cost, opts []LimiterOption, p patience,
) (*HeldReservation, error) {
	req, err := reserveRequest(id, name, cost, opts)
	if err != nil {
		return nil, rpc.Named("reserve of budget", name, err)
	}
	for {
		got, refused, err := r.ask(ctx, req)
		wait := leastAskAgain
		switch {
		case refused != nil:
			wait = min(max(wait, refused.wait), mostAskAgain)
			if p != untilAdmitted || refused.tooLarge {
				return nil, err
			}
		case err != nil || got.BeginWithin() > 0:
			return got, err
		default: // the answer came too late: once the coordinator agrees, it is charged anew
			req.Seq, err = got.seq+1, ErrPending
		}
		if ended := r.client.cluster.Pause(ctx, wait); ended != nil {
			return nil, rpc.Errorf("%w: %w", ended, err)
		}
	}
}

// Replace reserves for what has begun already, and cancels another reservation in the same step: so
// nobody else gets what that one gives back. It is for an id that is known too late, such as that
// of a job that was reserved for and then begun elsewhere: whoever sees the job end can settle it.
//
// The new reservation may use the credits of the other one. If it is refused, the other one stays
// open and charged, and must still be settled. (A cluster that has members of a release before
// version 7 of its rules cancels the other one all the same.)
//
// It may be repeated, and by anybody. The other reservation is over then, or never was, and nothing
// more is charged. Options and errors are those of TryReserve. BeginWithin means nothing here.
func (r Reservations) Replace(
	ctx context.Context, other, id ReservationID, budget string, cost Cost, opts ...LimiterOption,
) (*HeldReservation, error) {
	req, err := reserveRequest(id, budget, cost, opts)
	if err == nil {
		req.Instead, err = other.bytes()
	}
	if err != nil {
		return nil, rpc.Named("reserve of budget", budget, err)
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
			Kind: limit.Kind, Per: limit.Per, Amount: limit.Bound(), Cost: budget.Credits(r.GetNeed())}
	}
	denied := &DeniedError{Budget: name, LimitOf: r.GetBudget(), Metric: limit.Metric, Per: limit.Per,
		Left: budget.Credits(r.GetLeft()), RetryAfter: r.wait, Blocked: limit.Blocked}
	if r.GetGuess() {
		denied.RetryAfter = 0
	}
	return denied
}

// ask makes one request until it is decided. The error is nil if the reservation is open.
func (r Reservations) ask(
	ctx context.Context, req *leasedv1.ReserveRequest,
) (got *HeldReservation, refused *refusal, err error) {
	err = r.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		from := r.client.clock.now() // R7
		resp, err := node.Reservations().Reserve(ctx, req)
		if err != nil {
			return err
		}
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
	switch {
	case err != nil:
	case refused != nil:
		return nil, refused, refused.error(req.GetBudget())
	case got.State == ReservationExpired:
		err = ErrExpired
	case got.State != ReservationOpen:
		err = ErrSettled
	}
	if err != nil {
		return got, nil, rpc.Named("reserve of budget", req.GetBudget(), err)
	}
	return got, nil, nil
}

// Settle says what was used, in the names of the reserved cost. A metric that actual does not name
// was used as reserved, so that Settle(ctx, id, nil) says that all was.
//
// What was not used is there for others at once, in the window that was charged and in no other.
// What was used beyond is charged as far as credits are left. The rest is owed by the account, at
// most one whole limit, and repaid before anybody is granted more of it.
//
// Only the first Settle or Cancel counts. Repeating it changes nothing, and returns the same for 10
// minutes. If it was settled as something else the error is ErrSettled, and ErrExpired after its
// lifetime, when all of it counts as used. Errors also match ErrUnknownReservation, ErrInvalid,
// ErrClosed, or ErrUnavailable with ctx's error.
func (r Reservations) Settle(
	ctx context.Context, id ReservationID, actual Cost,
) (*HeldReservation, error) {
	return r.settle(ctx, id, &leasedv1.SettleRequest{Used: actual})
}

// Cancel settles a reservation with nothing used. It fails as Settle does.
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

// Get reads a reservation, confirmed by the leader. It fails as Settle does.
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
	return r.client.cluster.Call(ctx, do)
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
		seq: in.GetSeq(), clock: r.client.clock, from: from,
		begin: lease.Life(time.Duration(in.GetBeginNanos()), drift)}
}
