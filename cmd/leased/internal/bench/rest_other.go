//go:build !linux

package bench

import "time"

// rest sleeps for a short while.
func rest(d time.Duration) { time.Sleep(d) }
