// Package refine has the names of the first release for what is part of spec/twin now.
//
// Deprecated: use package twin.
package refine

import "github.com/leased-io/leased/spec/twin"

// Coverage is twin.Coverage.
//
// Deprecated: use twin.Coverage.
type Coverage = twin.Coverage

// Count is twin.Count.
//
// Deprecated: use twin.Count.
type Count = twin.Count

// PairCount is twin.PairCount.
//
// Deprecated: use twin.PairCount.
type PairCount = twin.PairCount
