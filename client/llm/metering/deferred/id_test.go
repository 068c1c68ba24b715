package deferred

import (
	"testing"

	"github.com/leased-io/leased/client"
)

// TestReservationIDsAreStable compares the derived IDs with those of release 88e7013e. If they
// differed, gateways in a rolling upgrade would count a job twice, and miss each other's responses.
func TestReservationIDsAreStable(t *testing.T) {
	const host = "api.openai.com"
	for _, tt := range []struct{ got, want client.ReservationID }{
		{jobHoldID("jobs", host, "file", "file-abc"), "904daf6a8b3d7b97af5725bae3dc50a5"},
		{jobHoldID("jobs", host, "job", "batch_123"), "6a855eefcc85caf3019b7c19f4eda1b5"},
		{responseHoldIDs(host, "resp_123", "gpt-5")[0], "f2dd0d2fe07c745cd7507c1fa59c3ceb"},
		{responseHoldIDs(host, "resp_123", "gpt-5")[1], "768d21e2303d76bd5870054c21070b87"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %s, want %s", tt.got, tt.want)
		}
	}
}
