package node

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keyname"
)

func TestSearchFindsCallersByTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		putTenants(t, n, budget.KeySettings{Key: "%2:192.0.2.1", Blocked: true},
			budget.KeySettings{Key: "192.0.2.1", Blocked: true},
			budget.KeySettings{Key: "10.0.0.0/8", Blocked: true})
		token := accountkey.Bearer("t0ken")
		for _, key := range []string{"%2:192.0.2.10", "%2:2001:db8::/48", token} {
			leaseCalls(t, n, key, 1, true)
		}
		for find, want := range map[string]string{"192.0.2.1": "192.0.2.1",
			"192.0.2.10":              "192.0.2.10",
			"tenants 2001:DB8:0:7::1": "2001:db8::/48", keyname.Conceal("t0ken"): token} {
			if keys := overviewOf(t, n, find).Keys; len(keys) != 1 || keys[0].Key != want {
				t.Errorf("%q: got %+v, want key %s", find, keys, want)
			}
		}
		if keys := overviewOf(t, n, "10.1.2.3").Keys; len(keys) != 1 || !keys[0].Blocked {
			t.Errorf("got %+v, want the block of the network", keys)
		}
		keys := overviewOf(t, n, "192.0.2.7:80").Keys
		if len(keys) != 1 || !strings.Contains(keys[0].Explanation, "has a port") {
			t.Errorf("got %+v, want a warning", keys)
		}
	})
}
