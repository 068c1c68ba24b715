//go:build nightly

package agent

import "testing"

func TestARequestCostsOneCommandWithMostRules(t *testing.T) { useRules(t, 5000) }
