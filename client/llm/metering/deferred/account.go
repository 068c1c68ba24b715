package deferred

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
)

const (
	// holdLifetime is how long a hold lasts if no process sees its work end. Providers end work after
	// that long, and it is the cluster's maximum.
	holdLifetime = 24 * time.Hour
	// moveTimeout bounds moveToCluster. A limiter returns unused credits within a second.
	moveTimeout = 2 * time.Second
	// holdNameLength gives a hold's name 60 random bits, and leaves room for ten names in a note.
	holdNameLength = 12
)

// Limiter is a limiter of this module, or a type that embeds one.
type Limiter interface {
	internalapi.Accessor
	Reservations() client.Reservations
	TryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
}

var _ = []Limiter{(*client.Limiter)(nil), client.Key{}, (*admission.Account)(nil)}

// Account is an account of the caller who starts work, or who sees its status.
type Account struct {
	Limiter Limiter // nil if the limiter has another type; only this process can then settle
	Status  client.Status
	// Reservation has the work's metrics other than money, and Hold is its name. Both may be empty.
	Reservation *client.Reservation
	Hold        Hold
	// Funds is the work's money, if the account pays for it. Quote describes what it pays for.
	Funds *wallet.Reservation
	Quote Quote
}

// Hold names a reservation in the cluster, which any process that knows the name can settle.
type Hold string

// NewHold returns a name for one attempt to reserve.
func NewHold() Hold { return Hold(rand.Text()[:holdNameLength]) }

func (h Hold) id() client.ReservationID { return hashID("hold " + string(h)) }

// Context returns the context under which a limiter gives its reservation this name.
func (h Hold) Context(ctx context.Context) context.Context {
	return withHoldID(ctx, h.id(), holdLifetime)
}

// Cancel cancels the hold if a limiter has created it without returning a reservation.
func (h Hold) Cancel(l Limiter) { l.Internal().CancelHold(decodeID(h.id())) }

func withHoldID(ctx context.Context, id client.ReservationID, life time.Duration) context.Context {
	return internalapi.WithNamedHold(ctx,
		&internalapi.NamedHold{ID: decodeID(id), Lifetime: life, KeepOpen: true})
}

func decodeID(id client.ReservationID) (raw [16]byte) {
	_, _ = hex.Decode(raw[:], []byte(id)) // hashID has encoded it
	return raw
}

// moveToCluster makes a durable reservation if the limiter could only admit the work from a lease,
// as with a small burst. Work that has started must not give up its credits first, so its cost has
// to fit twice. A durable reservation cannot have slots.
func (a *Account) moveToCluster(ctx context.Context, id client.ReservationID, started bool) error {
	if !a.Reservation.Internal().IsLeased() || a.Reservation.Lost() != nil || a.wallet().InOutage() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	cost, reserve := a.Reservation.Cost(), a.Limiter.Reservations().TryReserve
	delete(cost, dialect.Requests) // which are never refunded
	if !started {
		a.Reservation.Cancel()
		reserve = a.Limiter.Reservations().Reserve
	}
	_, err := reserve(ctx, id, a.Status.Budget, cost, client.WithKey(a.Status.Key),
		client.WithLabels(a.Status.Labels), client.ReservationLifetime(holdLifetime))
	if err != nil || !started {
		return err
	}
	for name := range cost {
		cost[name] = 0
	}
	return a.Reservation.Settle(cost)
}

// wallet returns the account's access to the spend ledger, or nil.
func (a *Account) wallet() *wallet.Wallet {
	if a.Limiter == nil {
		return nil
	}
	return a.Limiter.Internal().Wallet()
}
