//go:build nightly

package fsm

import "testing"

// TestConvertManyRandomStates is TestConvertRandomStates with 10,000 states.
func TestConvertManyRandomStates(t *testing.T) { convertRandomStates(t, 10_000) }

// TestConvertAllStoredLogs is TestConvertStoredLogs with every log.
func TestConvertAllStoredLogs(t *testing.T) { convertStoredLogs(t, 1) }
