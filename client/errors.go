package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
)

// The errors of this package, to be matched with errors.Is.
var (
	// ErrDenied is returned when a limit has less left than was asked. A *DeniedError has the
	// particulars.
	ErrDenied = errors.New("leased: denied")
	// ErrBlocked is returned when a limit is blocked, for everybody or for the limiter's key: its
	// amount is 0. The error matches ErrDenied, too.
	ErrBlocked = errors.New("leased: blocked")
	// ErrTooLarge is returned when a cost exceeds a limit's amount: no window can ever admit
	// it. A *TooLargeError has the particulars.
	ErrTooLarge = errors.New("leased: cost exceeds the limit")
	// ErrPending is returned when no credits are held yet, but the coordinator was asked.
	ErrPending = errors.New("leased: no credits leased yet")
	// ErrUnavailable is returned when no coordinator has answered in time. What was asked for
	// may have taken effect.
	ErrUnavailable = rpc.ErrUnavailable
	// ErrNoRoom is returned when the coordinator has no more room for this program, or a table of it
	// is full, as the text says. Nothing has taken effect. It matches ErrUnavailable as well.
	ErrNoRoom = rpc.ErrNoRoom
	// ErrNotAllowed is returned when this client may not do what it asked for, or its token is not
	// known. Nothing has taken effect.
	ErrNotAllowed = rpc.ErrNotAllowed
	// ErrUnknownBudget is returned when the coordinator knows no budget of that name.
	ErrUnknownBudget = rpc.ErrUnknownBudget
	// ErrClosed is returned when the limiter or the client was closed.
	ErrClosed = rpc.ErrClosed
	// ErrCost is returned when a cost does not fit the budget's metrics, or is negative.
	ErrCost = errors.New("leased: invalid cost")
	// ErrInvalid is returned when the coordinator, or New, refused an argument as malformed.
	ErrInvalid = rpc.ErrInvalid
	// ErrOverloaded is returned when MaxWaiters callers wait at one limiter already, or it has
	// MaxReservations open reservations.
	ErrOverloaded = errors.New("leased: too many waiters")
	// ErrTooManyKeys is returned when a KeyedLimiter has as many keys as it may, all in use.
	ErrTooManyKeys = errors.New("leased: too many keys in use")
	// ErrSettled is returned when a reservation was settled or canceled before.
	ErrSettled = errors.New("leased: reservation already settled")
	// ErrExpired is returned when a reservation is settled after its lifetime.
	ErrExpired = errors.New("leased: reservation expired and was counted as fully used")
	// ErrUnknownReservation is returned when the cluster knows no reservation of that id: there never
	// was one, or it was settled more than 10 minutes ago.
	ErrUnknownReservation = rpc.ErrNoReservation
	// ErrSlotLost is returned by Slot.Err when others may have the slot.
	ErrSlotLost = errors.New("leased: slot lost")

	// ErrConflict is returned when a budget is not as it was expected to be. A *ConflictError has
	// the particulars.
	ErrConflict = rpc.ErrConflict
	// ErrMisfit is returned when a budget would not fit its parents or those below it, or when one
	// is deleted that others have as their parent. Nothing was changed.
	ErrMisfit = rpc.ErrMisfit
	// ErrNotNew is returned when a backup is restored into a cluster that has had budgets of its
	// own, or that was restored from another backup.
	ErrNotNew = rpc.ErrNotNew
	// ErrQuorum is returned when a server is not removed, because those left could not decide
	// anything: it is the last voter, or the voters left that are alive are no majority of them.
	ErrQuorum = rpc.ErrQuorum
)

// DeniedError says which limit of which budget refused, and for how long. It matches ErrDenied.
type DeniedError struct {
	Budget  string
	LimitOf string // the budget whose limit it is: Budget or one above it
	Metric  string
	Per     time.Duration // the limit's period
	// Left is what the coordinator had left to grant: less than was needed. What another holder
	// returns may raise it again.
	Left budget.Credits
	// RetryAfter is the time until there is enough, by the coordinator's last word: until the window
	// ends, or enough of a sliding limit counts no more, or has run into a bucket. Whoever asks then,
	// and before others, is admitted. Asking earlier succeeds only if another holder returns credits.
	// 0: nobody knows, as with slots, which are free when somebody releases one.
	RetryAfter time.Duration
	// Blocked says that the limit's amount is 0. RetryAfter is the rest of the time for which that was
	// set, and 0 if somebody has to clear it.
	Blocked bool
}

// Error names the budget, the limit, what is left and when to try again.
func (e *DeniedError) Error() string {
	if e.Blocked {
		until := "until it is cleared"
		if e.RetryAfter > 0 {
			until = "for another " + shortly(e.RetryAfter)
		}
		return fmt.Sprintf("leased: budget %q: denied: %s%s is blocked %s",
			e.Budget, e.Metric, of(e.Budget, e.LimitOf), until)
	}
	retry := "retry time unknown"
	if e.RetryAfter > 0 {
		retry = "retry after " + e.RetryAfter.Round(time.Millisecond).String()
	}
	return fmt.Sprintf("leased: budget %q: denied: %s per %s%s has %d left, %s",
		e.Budget, e.Metric, e.Per, of(e.Budget, e.LimitOf), e.Left, retry)
}

// Unwrap returns ErrDenied.
func (e *DeniedError) Unwrap() error { return ErrDenied }

// Is reports whether target is ErrBlocked and the limit is blocked.
func (e *DeniedError) Is(target error) bool { return target == ErrBlocked && e.Blocked }

// shortly formats a time without parts that nobody plans by.
func shortly(d time.Duration) string {
	if d > time.Minute {
		return budget.FormatPer(d.Round(time.Second))
	}
	return d.Round(time.Millisecond).String()
}

// of names the budget that a limit is of, where that is not the limiter's own.
func of(own, limitOf string) string {
	if limitOf == "" || limitOf == own {
		return ""
	}
	return fmt.Sprintf(" of budget %q", limitOf)
}

// TooLargeError says which limit a cost exceeds. It matches ErrTooLarge.
type TooLargeError struct {
	Budget  string
	LimitOf string // the budget whose limit it is: Budget or one above it
	Metric  string
	Kind    budget.Kind
	Per     time.Duration  // the limit's period
	Amount  budget.Credits // what the limit allows at once: its amount, or a bucket's burst
	Cost    budget.Credits // what was asked of it
}

// Error names the budget, the limit and both amounts.
func (e *TooLargeError) Error() string {
	if e.Kind == budget.KindBucket {
		return fmt.Sprintf("leased: budget %q: cost %d exceeds the token bucket size of %d %s%s",
			e.Budget, e.Cost, e.Amount, e.Metric, of(e.Budget, e.LimitOf))
	}
	if e.Kind == budget.KindSlots {
		return fmt.Sprintf("leased: budget %q: cost %d exceeds the %d slots of %s%s",
			e.Budget, e.Cost, e.Amount, e.Metric, of(e.Budget, e.LimitOf))
	}
	return fmt.Sprintf("leased: budget %q: cost %d exceeds the limit of %d %s per %s%s",
		e.Budget, e.Cost, e.Amount, e.Metric, e.Per, of(e.Budget, e.LimitOf))
}

// Unwrap returns ErrTooLarge.
func (e *TooLargeError) Unwrap() error { return ErrTooLarge }
