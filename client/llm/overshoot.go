package llm

import "github.com/leased-io/leased/client/llm/metering"

// Overshoot selects how much output a request reserves, and so how far actual usage can exceed a
// limit. docs/internals/benchmarks.md has the utilisation and overshoot of each mode.
type Overshoot = metering.Overshoot

// The overshoot modes. In every mode, a cap that the provider keeps charged (dialect.Charge.Keeps)
// is reserved and stays charged.
const (
	// OvershootBounded reserves the output cap if the provider counts it. Other requests reserve
	// their typical output or a safety margin, whichever is larger. It is the default.
	OvershootBounded Overshoot = metering.OvershootBounded
	// OvershootHard reserves every output cap and adds one to requests without, so that output cannot
	// exceed the budget. It rejects a request whose own cap exceeds a limit.
	OvershootHard Overshoot = metering.OvershootHard
	// OvershootOptimistic reserves the typical output, even if the request has a larger cap.
	// Of a budget in dollars it reserves the typical cost, without a margin for the input.
	OvershootOptimistic Overshoot = metering.OvershootOptimistic
)

// ParseOvershoot returns the mode named bounded, hard or optimistic.
func ParseOvershoot(name string) (Overshoot, error) { return metering.ParseOvershoot(name) }
