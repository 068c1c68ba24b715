package model

import "github.com/leased-io/leased/internal/compaction"

// Scripts are too short to fill an account. With these bounds, the nodes pack and round a few
// charges. The grid is the coarsest that they use for amounts up to 10^12. No other file of the
// model depends on how accounts are stored.
func init() { compaction.Default = compaction.Bounds{Listed: 2, PackedSize: 26, GridSteps: 4} }
