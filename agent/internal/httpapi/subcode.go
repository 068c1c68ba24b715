package httpapi

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/internal/cost"
)

// subcodeOther is the subcode of an error that needs no finer distinction than its code.
const subcodeOther = "other"

// subcodeOf returns the subcode of a decision that is not allowed. A denial has none.
func subcodeOf(d *admission.Decision) string {
	is := func(target error) bool { return errors.Is(d.Err, target) }
	_, badCost := errors.AsType[*cost.Error](d.Err)
	switch o := d.Outcome; {
	case o == admission.Denied:
		return ""
	case o == admission.Unavailable && (is(context.Canceled) || is(errs.ErrClosed)):
		return "shutting_down"
	case o == admission.Overloaded && (is(overload.Err) || is(errs.ErrTooManyWaiting)):
		return "queue_full"
	case o == admission.Overloaded && (is(errs.ErrSlow) || isUndecided(d.Err)):
		return "cluster_slow"
	case o != admission.Invalid:
		return subcodeOther
	case badCost:
		return "invalid_cost"
	case is(client.ErrCost):
		return "slot_mismatch"
	case is(errs.ErrIncompleteCost):
		return "incomplete_cost"
	}
	return subcodeOther
}

// isUndecided reports whether an overload is a limiter's timeout that has no other cause, such as a
// full table in the cluster.
func isUndecided(err error) bool {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return errors.Is(err, client.ErrOverloaded) && errors.Is(err, client.ErrUnavailable)
}
