//go:build nightly

package linear

import "testing"

// TestPlantedInANewHistory is TestPlanted on a new recording, at many more places.
func TestPlantedInANewHistory(t *testing.T) {
	wantPlantsFound(t, recorded(t, Draw(*seed)), 40)
}
