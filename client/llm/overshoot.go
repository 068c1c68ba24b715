package llm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/metering"
)

// Overshoot selects how much output a request reserves, and so how far actual usage can exceed a
// limit. docs/internals/benchmarks.md has the utilisation and overshoot of each mode.
type Overshoot uint8

// The overshoot modes. In every mode, a cap that the provider keeps charged (dialect.Charge.Keeps)
// is reserved and stays charged.
const (
	// OvershootBounded reserves the output cap if the provider counts it. Other requests reserve
	// their typical output or a safety margin, whichever is larger. It is the default.
	OvershootBounded Overshoot = Overshoot(metering.OvershootBounded)
	// OvershootHard reserves every output cap and adds one to requests without, so that output cannot
	// exceed the budget. It rejects a request whose own cap exceeds a limit.
	OvershootHard Overshoot = Overshoot(metering.OvershootHard)
	// OvershootOptimistic reserves the typical output, even if the request has a larger cap.
	// Of a budget in dollars it reserves the typical cost, without a margin for the input.
	OvershootOptimistic Overshoot = Overshoot(metering.OvershootOptimistic)
)

var overshootNames = []string{"bounded", "hard", "optimistic"}

// ParseOvershoot returns the mode named bounded, hard or optimistic.
func ParseOvershoot(name string) (Overshoot, error) {
	i := slices.Index(overshootNames, name)
	if i < 0 {
		return 0, fmt.Errorf("unknown overshoot mode %q, must be one of: %s", name,
			strings.Join(overshootNames, ", "))
	}
	return Overshoot(i), nil
}

// String returns the name of the mode, as ParseOvershoot accepts it.
func (o Overshoot) String() string {
	if int(o) < len(overshootNames) {
		return overshootNames[o]
	}
	return fmt.Sprintf("overshoot %d", uint8(o))
}
