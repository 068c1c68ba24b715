//go:build !linux && !darwin

package hostclock

import "time"

// On other systems, a Clock is Go's monotonic clock, and counts from its creation.

func awake() time.Duration { return 0 }

func sinceBoot() time.Duration { return 0 }

func bootID() string { return "" }
