package client_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/tier"
)

// outageWorld is an admission service with the budget "org" and its child "api". Both fail open.
type outageWorld struct {
	*testing.T
	cluster  *fake.Cluster
	operator *admin.Client
	call     operation
}

// withOutageWorld runs a test with checks, and with each kind of reservation.
func withOutageWorld(t *testing.T, upgraded bool, test func(outageWorld)) {
	for _, name := range []string{"check", "local reservation", "durable reservation"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f *fake.Cluster
				if upgraded {
					f = fake.NewAtVersion(t, 1, 10)
				} else {
					f = fake.NewAtVersion(t, 1, 9)
				}
				parent := org(budget.ModeLeased)
				parent.Plans[0].Limits = parent.Plans[0].Limits[:1] // only gpu is 0
				f.EnableWatch()
				f.PutBudget(*parent)
				f.PutBudget(budget.Budget{Name: "api", Parent: "org", Keyed: true,
					Rules:  budget.Rules{Degraded: budget.DegradedOpen},
					Limits: []budget.Limit{{Metric: "jobs", Amount: 100, Per: time.Hour}}})
				c, err := client.New(f.Addrs(), client.WithDialOptions(grpc.WithContextDialer(f.Dial)))
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close(t.Context()) //nolint:errcheck // the test is over
				s, err := admission.New(admission.DefaultConfig(c))
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close(t.Context()) //nolint:errcheck // the test is over
				w := outageWorld{t, f, c.Admin(), operationsOf(s)[name]}
				if w.call == nil {
					w.call = s.Check
				}
				test(w)
			})
		})
	}
}

func (w outageWorld) setKey(keys ...budget.KeySettings) {
	w.Helper()
	_, err := w.operator.SetKeys(w.Context(), "org", keys, admin.SetKeysOptions{Fields: budget.KeyAll})
	if err != nil {
		w.Fatal(err)
	}
}

func (w outageWorld) want(name, key string, cost client.Cost, blocked bool) {
	w.Helper()
	d := w.call(w.Context(),
		admission.Request{Budget: name, Labels: map[string]string{"key": key}, Cost: cost})
	if errors.Is(d.Err, client.ErrBlocked) != blocked || !blocked && d.Err != nil {
		w.Errorf("%s, %s, %v: got %v, want a block: %t", name, key, cost, d.Err, blocked)
	}
}

// stop begins an outage after the client has closed its idle sessions.
func (w outageWorld) stop() {
	pass(20 * time.Minute)
	w.cluster.Node(w.cluster.Addrs()[0]).Kill()
	pass(time.Minute)
}

// A denial by one limit's amount of 0 was taken for a block of the whole key.
func TestAmountOfZeroDeniesOnlyItsLimitInAnOutage(t *testing.T) {
	tier.Long(t)
	for _, k := range []budget.KeySettings{
		{Key: "ann", Plan: "free"},
		{Key: "ann", Overrides: []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "gpu"}}}},
	} {
		withOutageWorld(t, true, func(w outageWorld) {
			w.setKey(k)
			w.want("org", "ann", client.Cost{"gpu": 1}, true)
			w.want("org", "ann", client.Cost{"tokens": 1}, false)
			w.stop()
			w.want("org", "ann", client.Cost{"tokens": 1}, false)
			w.want("org", "ann", client.Cost{"gpu": 0}, false)
			w.want("org", "ann", client.Cost{"gpu": 1}, true)
		})
	}
}

func TestBlockInAParentCoversEveryCostInAnOutage(t *testing.T) {
	tier.Long(t)
	for _, upgraded := range []bool{false, true} {
		withOutageWorld(t, upgraded, func(w outageWorld) {
			w.setKey(budget.KeySettings{Key: "evil", Blocked: true})
			w.want("api", "evil", client.Cost{"gpu": 1}, true)
			w.stop()
			for _, cost := range []client.Cost{{"gpu": 1}, {"tokens": 1}, {"jobs": 0}, {"jobs": 1}} {
				w.want("api", "evil", cost, true)
			}
			w.want("api", "ann", client.Cost{"jobs": 1}, false)
		})
	}
}

// A denial by the block of a key replaces that by an amount of 0, and tells when the block ends.
func TestBlockOfAKeyWidensAKnownBlockInAnOutage(t *testing.T) {
	tier.Long(t)
	for _, lasts := range []time.Duration{0, 10 * time.Minute} {
		withOutageWorld(t, true, func(w outageWorld) {
			w.setKey(budget.KeySettings{Key: "ann", Plan: "free"})
			w.want("org", "ann", client.Cost{"gpu": 1}, true)
			w.setKey(budget.KeySettings{Key: "ann", Plan: "free", Blocked: true, BlockedFor: lasts})
			pass(time.Second)
			w.want("org", "ann", client.Cost{"tokens": 1}, true)
			w.stop()
			w.want("org", "ann", client.Cost{"tokens": 1}, lasts == 0)
		})
	}
}

// A session showed the block of the key, but that was forgotten with the session.
func TestBlockThatFirstDeniesInAnOutage(t *testing.T) {
	tier.Long(t)
	withOutageWorld(t, true, func(w outageWorld) {
		w.setKey(budget.KeySettings{Key: "ann", Plan: "free"})
		w.want("org", "ann", client.Cost{"gpu": 1}, true)
		w.setKey(budget.KeySettings{Key: "ann", Plan: "free", Blocked: true})
		pass(time.Second)
		w.cluster.Node(w.cluster.Addrs()[0]).Kill()
		for range 2 {
			pass(20 * time.Minute)
			w.want("org", "ann", client.Cost{"tokens": 1}, true)
		}
	})
}

// denyFreeKeys has an amount of 0 deny more keys than a client asks about after one edit.
func (w outageWorld) denyFreeKeys() (keys []budget.KeySettings) {
	for i := range 200 {
		keys = append(keys, budget.KeySettings{Key: fmt.Sprint("k", i), Plan: "free"})
	}
	w.setKey(keys...)
	pass(time.Second)
	for _, k := range keys {
		w.want("org", k.Key, client.Cost{"tokens": 1}, false)
		w.want("org", k.Key, client.Cost{"gpu": 1}, true)
		w.want("org", k.Key, client.Cost{"tokens": 1}, false)
	}
	return keys
}

// Any edit of a key was taken for a block of every cost.
func TestBulkEditWidensNoBlockInAnOutage(t *testing.T) {
	tier.Long(t)
	withOutageWorld(t, true, func(w outageWorld) {
		keys := w.denyFreeKeys()
		for i := range keys {
			keys[i].Overrides = []budget.KeyOverride{
				{LimitAmount: budget.LimitAmount{Metric: "tokens", Amount: 500}}}
		}
		w.setKey(keys...)
		w.stop()
		for _, k := range keys {
			w.want("org", k.Key, client.Cost{"tokens": 1}, false)
		}
	})
}

// The blocks of other keys used up the requests that follow the end of a network's block.
func TestOtherBlocksKeepNoNetworkBlockedInAnOutage(t *testing.T) {
	tier.Long(t)
	withOutageWorld(t, true, func(w outageWorld) {
		w.setKey(budget.KeySettings{Key: "203.0.113.0/24", Blocked: true})
		w.denyFreeKeys()
		for i := range 10 {
			w.want("org", fmt.Sprint("203.0.113.", i), client.Cost{"gpu": 1}, true)
		}
		pass(20 * time.Minute)
		w.setKey(budget.KeySettings{Key: "203.0.113.0/24"})
		w.stop()
		for i := range 10 {
			w.want("org", fmt.Sprint("203.0.113.", i), client.Cost{"gpu": 1}, false)
		}
	})
}

// The notice of an edit names no key if it includes a network, or if the client has just connected.
func TestEditThatNamesNoKeyLiftsABlockInAnOutage(t *testing.T) {
	withOutageWorld(t, true, func(w outageWorld) {
		w.setKey(budget.KeySettings{Key: "ann", Blocked: true})
		w.want("org", "ann", client.Cost{"gpu": 1}, true)
		pass(time.Second)
		w.setKey(budget.KeySettings{Key: "ann"}, budget.KeySettings{Key: "203.0.113.0/24", Blocked: true})
		w.stop()
		w.want("org", "ann", client.Cost{"gpu": 1}, false)
	})
}

// The retry of an earlier reservation is granted, which says nothing about the block.
func TestRetriedReservationKeepsABlockInAnOutage(t *testing.T) {
	withOutageWorld(t, true, func(w outageWorld) {
		r := zeroCost("org", "evil", "tokens")
		r.ID, r.Cost["tokens"] = "job", 1
		w.call(w.Context(), r)
		w.setKey(budget.KeySettings{Key: "evil", Blocked: true})
		pass(time.Second)
		w.want("org", "evil", client.Cost{"gpu": 1}, true)
		w.call(w.Context(), r)
		w.stop()
		w.want("org", "evil", client.Cost{"tokens": 1}, true)
	})
}

// The end of a network's block names no key, so its addresses stayed blocked in a later outage.
func TestLiftedBlockDoesNotReturnInAnOutage(t *testing.T) {
	tier.Long(t)
	const address = "203.0.113.9"
	for _, key := range []string{address, "203.0.113.0/24"} {
		for _, lasts := range []time.Duration{0, 10 * time.Minute} {
			withOutageWorld(t, true, func(w outageWorld) {
				w.setKey(budget.KeySettings{Key: key, Blocked: true, BlockedFor: lasts})
				w.want("api", address, client.Cost{"gpu": 1}, true)
				if pass(time.Second); lasts == 0 {
					w.setKey(budget.KeySettings{Key: key})
				}
				w.stop()
				w.want("api", address, client.Cost{"gpu": 1}, false)
			})
		}
	}
}

func TestKeyBlockedTellsABlockFromAnAmountOfZero(t *testing.T) {
	gpu := []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "gpu"}}}
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		for _, k := range []budget.KeySettings{
			{Key: "k"}, {Key: "k", Overrides: gpu}, {Key: "k", Blocked: true}, {Key: "k"},
		} {
			w.setKey(k)
			_, err := w.limiter.Admit(w.Context(), client.Request{Cost: client.Cost{"gpu": 1}})
			if w.check(err); w.limiter.KeyBlocked() != k.Blocked {
				w.Errorf("%+v: got %t, want %t", k, !k.Blocked, k.Blocked)
			}
		}
	}, budget.ModeLeased, budget.ModeStrict)
}
