package admissiontest

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

// WantDirect calls request with new keys of a fixed window, and fails the test unless each costs
// the cluster one command. A key with a limiter would also open and close a session. WantDirect
// must run in a synctest bubble.
func WantDirect(t *testing.T, cluster *clienttest.Coordinator, request func(key string)) {
	t.Helper()
	const keys = 20
	commands := func(keys int) int64 {
		before := cluster.Commands()
		for i := range keys {
			request("new-" + strconv.Itoa(keys) + "-" + strconv.Itoa(i))
		}
		time.Sleep(2 * admission.DefaultConfig(nil).ForgetKeysAfter)
		return cluster.Commands() - before
	}
	commands(1) // which opens the budget
	if extra := commands(2*keys) - commands(keys); extra != keys {
		t.Errorf("%d more keys cost %d more commands, want one each", keys, extra)
	}
}

// directDecisions checks that a new key gets its decision and its quota without a limiter.
func directDecisions(t *testing.T, s Suite) {
	f := s.newFleet(t, perMinute(limit))
	WantDirect(t, f.cluster, func(key string) {
		d := f.want("a new key", f.check(0, request("acme", key)), admission.Allowed)
		f.wantRemaining("a new key", d, limit-1)
	})
	if front := f.frontends[1]; front.Wait != nil && front.Peek != nil {
		WantDirect(t, f.cluster, func(key string) {
			r := request("umbrella", key)
			f.wantRemaining("a peek at a new key", front.Peek(t.Context(), r), limit)
			r.MaxWait = time.Second
			d := f.want("a wait of a new key", front.Wait(t.Context(), r), admission.Allowed)
			f.wantRemaining("a wait of a new key", d, limit-1)
		})
	}
}
