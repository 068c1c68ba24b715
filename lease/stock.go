package lease

import "time"

// leasedAutonomy returns how long the limit's leases last.
func (l *limitState) leasedAutonomy(now Reading) time.Duration {
	if len(l.leases) == 0 {
		return 0
	}
	return l.leases[len(l.leases)-1].remaining(now)
}
