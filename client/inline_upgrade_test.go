package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/fake"
)

// This test of the admission service is here because only package fake can upgrade a cluster.
func TestAnInlineLimitKeepsItsCountInAnUpgrade(t *testing.T) {
	for _, idle := range []time.Duration{0, 1500 * time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := fake.NewAtVersion(t, 1, 7)
			c, err := client.New(f.Addrs(), client.WithDialOptions(grpc.WithContextDialer(f.Dial)))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close(t.Context()) //nolint:errcheck // the test is over
			s, err := admission.New(admission.DefaultConfig(c))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close(t.Context()) //nolint:errcheck // likewise
			r := admission.Request{Budget: "login", Limit: &budget.Limit{Amount: 9, Per: time.Hour}}
			names, admitted := map[string]bool{}, 0
			for i := range 14 {
				if i == 2 {
					f.Upgrade()
					<-time.After(idle)
				}
				d := s.Check(t.Context(), r)
				if names[d.Budget] = true; d.Outcome == admission.Allowed {
					admitted++
				}
				if i == 2 && idle == time.Minute && d.Budget != "login/window-per-1h:inline" {
					t.Errorf("an idle service has missed the upgrade: %+v", d)
				}
				<-time.After(400 * time.Millisecond)
			}
			if admitted != 9 || len(names) != 2 {
				t.Errorf("after %s: admitted %d of 9 in %v", idle, admitted, names)
			}
		})
	}
}
