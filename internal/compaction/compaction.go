// Package compaction has the bounds at which the state machine compacts the timed charges of an
// account: see budget.Charges.Pack and Coarsen. They are part of the rules of a cluster version.
// They are not constants of package fsm so that tests of whole nodes can lower them.
package compaction

import "github.com/leased-io/leased/budget"

// Bounds says when and how far an account is compacted. All replicas must have the same.
type Bounds struct {
	// Listed is the number of unpacked charges at which the earlier half is packed, in
	// 2..budget.MaxListed.
	Listed int
	// PackedSize is the size in bytes above which the packed charges are coarsened.
	PackedSize int
	// GridSteps is the coarsest grid in steps of budget.Limit.RoundExpiry: a power of two in
	// 2..budget.MaxGridSteps.
	GridSteps int
	// BusiestShare: an account with at least 1/BusiestShare of its limit's charges does not pack those
	// of outstanding leases, which change with every request. With 0, every account packs them.
	BusiestShare int
}

// Default are the bounds of a new state. Apart from BusiestShare, an account then takes less than
// 2 KB: its packed charges stay in the allocator's size class of 1,408 bytes. Only a test's init
// function may change them.
var Default = Bounds{Listed: budget.MaxListed, PackedSize: 1384, GridSteps: budget.MaxGridSteps,
	BusiestShare: 16}
