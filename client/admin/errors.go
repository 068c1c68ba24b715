package admin

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/client/internal/rpc"
)

// The errors of this package, to be matched with errors.Is. Those of package client with the same
// names are the same.
var (
	// ErrUnavailable is returned when no coordinator has answered in time. What was asked for may
	// have taken effect.
	ErrUnavailable = rpc.ErrUnavailable
	// ErrNotAllowed is returned when this client may not do what it asked for, or its token is not
	// known. Nothing has taken effect.
	ErrNotAllowed = rpc.ErrNotAllowed
	// ErrUnknownBudget is returned when the coordinator knows no budget of that name.
	ErrUnknownBudget = rpc.ErrUnknownBudget
	// ErrClosed is returned when the client was closed.
	ErrClosed = rpc.ErrClosed
	// ErrInvalid is returned when an argument is malformed.
	ErrInvalid = rpc.ErrInvalid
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

// ConflictError says what a budget was in the place of what was expected. It matches ErrConflict. A
// put of what is there already is no conflict, whatever it expected.
type ConflictError struct {
	// Revision is the one in force; 0: there is no such budget.
	Revision uint64
	// Unknown says that an earlier attempt of the same call was not answered: it may have taken
	// effect, and somebody may have changed that since. The error matches ErrUnavailable then, too.
	Unknown bool
}

// Error names the revision in force.
func (e *ConflictError) Error() string {
	text := ErrConflict.Error()
	if e.Revision == 0 {
		text += ": the budget does not exist"
	} else {
		text += fmt.Sprintf(": the current revision is %d", e.Revision)
	}
	if e.Unknown {
		text += "; an earlier attempt may already have taken effect"
	}
	return text
}

// Unwrap returns ErrConflict, and ErrUnavailable if the outcome is unknown.
func (e *ConflictError) Unwrap() []error {
	if e.Unknown {
		return []error{ErrConflict, ErrUnavailable}
	}
	return []error{ErrConflict}
}

// asConflict returns err, or the *ConflictError that it stands for.
func asConflict(err error) error {
	if r, refused := errors.AsType[*rpc.Refusal](err); refused && errors.Is(r, ErrConflict) {
		return &ConflictError{Revision: r.Revision, Unknown: r.Repeated}
	}
	return err
}
