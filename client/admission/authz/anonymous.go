package authz

import (
	"fmt"

	"github.com/leased-io/leased/budget/access"
)

// Permission is what every caller may do while access control is disabled. Each value includes the
// previous one. The empty value is Change.
type Permission string

// The permissions have the names that they have in an access file.
const (
	// Lease allows decisions, also with inline limits, and settling the caller's own reservations.
	Lease Permission = "lease"
	// Credit also allows resetting and crediting accounts.
	Credit Permission = "credit"
	// Change also allows declaring and changing budgets.
	Change Permission = "change"
)

// Validate returns an error unless p is one of the permissions, or empty.
func (p Permission) Validate() error {
	if p != "" && p != Lease && p != Credit && p != Change {
		return fmt.Errorf("is %.40q, must be %s, %s or %s", p, Lease, Credit, Change)
	}
	return nil
}

var (
	allBudgets   = []access.Scope{{Budget: "*"}}
	leaseGrants  = anonymousGrants(access.Client{Lease: allBudgets})
	creditGrants = anonymousGrants(access.Client{Lease: allBudgets, Credit: allBudgets})
)

func anonymousGrants(c access.Client) access.Grants {
	c.Name = access.Everybody
	grants, _ := access.PartialRights([]access.Client{c}).Of(access.Caller{}) // it needs no token
	return grants
}

// restrict returns the grants of a caller that access control would allow everything.
func (p Permission) restrict(all access.Grants) access.Grants {
	switch p {
	case Lease:
		return leaseGrants
	case Credit:
		return creditGrants
	}
	return all
}

// isRestricted reports whether restrict has replaced a caller's grants.
func isRestricted(g access.Grants) bool { return g == leaseGrants || g == creditGrants }
