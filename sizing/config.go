package sizing

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
)

// Policy says how sizes are chosen.
type Policy string

const (
	// PolicyEOQ orders the economic order quantity of the predicted demand.
	PolicyEOQ Policy = "eoq"
	// PolicyHedge learns which of several fixed sizes does best, and predicts nothing.
	PolicyHedge Policy = "hedge"
	// PolicyAided learns as PolicyHedge does, with the prediction as its hint. The economic order
	// quantity, its double and its half are among the sizes, and the fixed sizes are cut to what a
	// burst could still spend in the window. Its regret is measured against the best of all these.
	PolicyAided Policy = "aided"
	// PolicyFixed orders Size every time: see Fixed.
	PolicyFixed Policy = "fixed"
)

// ErrConfig is returned when a Config is out of range.
var ErrConfig = errors.New("sizing: invalid config")

// Bounds and default of Config.Stranding.
const (
	DefaultStranding = 128
	MaxStranding     = 1 << 20
)

// Config says how to choose sizes.
type Config struct {
	// Policy is PolicyEOQ, PolicyHedge, PolicyAided or PolicyFixed.
	Policy Policy
	// Stranding is the cost of holding the whole limit unspent for one of its windows, in calls:
	// 1..MaxStranding. A larger one means smaller leases and more calls. With the default, a holder
	// that spends a whole limit evenly asks 8 times a window, and each of n holders that share it
	// 8/sqrt(n) times.
	Stranding int64
	// Size is the size of every order with PolicyFixed, 1..budget.MaxAmount. It is 0 with the others.
	Size int64
	// Seed determines the random choices. Holders of one account should have different ones.
	Seed uint64
}

// DefaultConfig returns the configuration that suits most loads.
func DefaultConfig() Config { return Config{Policy: PolicyAided, Stranding: DefaultStranding} }

// Validate returns all that is wrong with c, joined, or nil. Each problem matches ErrConfig.
func (c Config) Validate() error {
	var problems []error
	switch c.Policy {
	case PolicyEOQ, PolicyHedge, PolicyAided:
		if c.Size != 0 {
			problems = append(problems, fmt.Errorf("%w: size %d, allowed with policy %q is 0",
				ErrConfig, c.Size, c.Policy))
		}
	case PolicyFixed:
		if c.Size < 1 || c.Size > int64(budget.MaxAmount) {
			problems = append(problems, fmt.Errorf("%w: size %d, allowed is 1..%d",
				ErrConfig, c.Size, budget.MaxAmount))
		}
		return errors.Join(problems...)
	default:
		problems = append(problems, fmt.Errorf("%w: policy %q, allowed are %q, %q, %q and %q",
			ErrConfig, c.Policy, PolicyEOQ, PolicyHedge, PolicyAided, PolicyFixed))
	}
	if c.Stranding < 1 || c.Stranding > MaxStranding {
		problems = append(problems, fmt.Errorf("%w: stranding %d calls, allowed is 1..%d",
			ErrConfig, c.Stranding, MaxStranding))
	}
	return errors.Join(problems...)
}
