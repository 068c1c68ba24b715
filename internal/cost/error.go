package cost

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leased-io/leased/budget"
)

// ErrInvalid matches every *Error. Package client exports it as ErrCost.
var ErrInvalid = errors.New("leased: invalid cost")

// Reason is the rule that a cost violates.
type Reason uint8

// The reasons.
const (
	Empty       Reason = iota + 1 // the cost has no names
	Ambiguous                     // the cost is a number, and the budget has no default metric
	UnknownName                   // the budget does not declare Name
	OutOfRange                    // N is not in 0..budget.MaxAmount
	Overflow                      // N at Weight takes a limit's total above budget.MaxAmount
)

// Error describes an invalid cost. Fields that do not apply to the reason are zero.
type Error struct {
	Reason Reason
	Name   string
	N      int64
	Weight budget.Weight

	valid []string // the names that the budget declares
}

// Error names the invalid part of the cost, and what is allowed.
func (e *Error) Error() string {
	valid := strings.Join(e.valid, ", ")
	switch e.Reason {
	case Empty:
		return fmt.Sprintf("%v: no metric specified, the budget has: %s", ErrInvalid, valid)
	case Ambiguous:
		return fmt.Sprintf("%v: the budget has several metrics, specify the cost by name: %s",
			ErrInvalid, valid)
	case UnknownName:
		return fmt.Sprintf("%v: unknown metric %q, the budget has: %s", ErrInvalid, e.Name, valid)
	case OutOfRange:
		return fmt.Sprintf("%v: %s is %d, must be in 0..%d", ErrInvalid, e.Name, e.N, budget.MaxAmount)
	}
	return fmt.Sprintf("%v: %s is %d at a weight of %d %s each: the weighted total must be at most %d",
		ErrInvalid, e.Name, e.N, e.Weight.Times, e.Weight.Metric, budget.MaxAmount)
}

// Unwrap returns ErrInvalid.
func (e *Error) Unwrap() error { return ErrInvalid }
