package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// A service never calls Allow, so a burst reserve would only appear as usage without requests.
func TestServiceKeepsNoBurstReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const amount = 1_000_000
		cluster := newCluster(t, perMinute("api", amount))
		s := serviceOf(t, admission.DefaultConfig(cluster.Client()))
		want(t, s.Check(t.Context(), own("api")), admission.Allowed)
		sleep(5 * time.Second)
		other, err := cluster.Client().Limiter(t.Context(), "api", client.WithoutPrefetch())
		if err != nil {
			t.Fatal(err)
		}
		d, err := other.Decide(t.Context(), 1)
		if used := amount - d.Quota().Remaining; err != nil || used > 3 {
			t.Errorf("two requests used %d credits: %v", used, err)
		}
	})
}
