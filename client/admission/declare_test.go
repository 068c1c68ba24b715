package admission_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

func TestDeclarationsAreAtomicAndCapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := admission.DefaultConfig(newCluster(t).Client())
		c.MaxDeclaredBudgets = 2
		s, ctx, self := newService(t, c), t.Context(), authz.Self()
		declare := func(b budget.Budget, update bool) admission.Decision {
			_, d := s.DeclareFor(ctx, self, b, admission.DeclareOptions{Overwrite: update})
			return d
		}
		want(t, s.Check(ctx, own("api")), admission.UnknownBudget) // which the service caches
		var created, matched atomic.Int64
		var calls sync.WaitGroup
		for i := range 8 {
			calls.Go(func() {
				got, d := s.DeclareFor(ctx, self, perMinute("api", budget.Credits(10+i%2)),
					admission.DeclareOptions{Mode: admission.DeclareCompare})
				if wantErr(t, d, nil); got.Created {
					created.Add(1)
				}
				if got.Matches {
					matched.Add(1)
				}
			})
		}
		if calls.Wait(); created.Load() != 1 || matched.Load() != 4 {
			t.Errorf("%d created and %d matched, want 1 and 4", created.Load(), matched.Load())
		}
		want(t, s.Check(ctx, own("api")), admission.Allowed)
		want(t, s.Check(ctx, inline(1, "")), admission.Allowed)
		sleep(time.Second)
		wantErr(t, declare(perMinute("second", 1), false), nil)
		wantErr(t, declare(perMinute("third", 1), false), client.ErrOverloaded)
		wantErr(t, declare(perMinute("api", 50), true), nil)
		wantStatus(t, s, "api", 49, 0)

		c.MaxDeclaredBudgets = 0
		s = newService(t, c)
		wantErr(t, declare(perMinute("api", 50), true), nil)
		wantErr(t, declare(perMinute("api", 60), true), client.ErrNotAllowed)
	})
}

func TestDeclarationsNeedPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := enableAccess(t, newCluster(t, perMinute("api", 5), perMinute("org", 5)), "app", "team")
		policy, err := ops.Admin().GetAccess(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		team := &policy.Clients[2]
		team.Lease, team.Change = []access.Scope{{Budget: "api"}}, []access.Scope{{Budget: "team/*"}}
		if _, err := ops.Admin().PutAccess(t.Context(), policy, false); err != nil {
			t.Fatal(err)
		}
		s := newService(t, admission.DefaultConfig(ops))
		childOf := func(parent string) budget.Budget {
			b := perMinute("team/child", 1)
			b.Parent = parent
			return b
		}
		for i, c := range []struct {
			token  string
			budget budget.Budget
			want   admission.Outcome
		}{
			{"", perMinute("api", 5), admission.Forbidden},
			{"app", perMinute("api", 5), admission.Allowed},
			{"app", perMinute("api", 6), admission.Forbidden},
			{"app", perMinute("new", 5), admission.Forbidden},
			{"team", perMinute("org", 5), admission.Forbidden},
			{"team", childOf("org"), admission.Forbidden},
			{"team", childOf("api"), admission.Allowed},
			{"ops", perMinute("a/window-1-per-1m:inline", 9), admission.Invalid},
		} {
			_, d := s.DeclareFor(t.Context(), authz.TokenCaller(c.token), c.budget,
				admission.DeclareOptions{Overwrite: true})
			if d.Outcome != c.want {
				t.Errorf("case %d: got %s (%v), want %s", i, d.Outcome, d.Err, c.want)
			}
		}
		declareAs(t, s, start, perMinute("api", 5), "") // adopts the budget
		got, d := s.DeclareFor(t.Context(), authz.TokenCaller("app"), perMinute("api", 6), start)
		if wantErr(t, d, nil); !strings.Contains(got.Reason, "refused") || got.Version != "" {
			t.Errorf("an edit without the permission: got %+v, want a refusal and no version", got)
		}
	})
}

var (
	start     = admission.DeclareOptions{Mode: admission.DeclareStart}
	overwrite = admission.DeclareOptions{Mode: admission.DeclareStart, Overwrite: true}
)

// declareAs declares a budget. It must match, or else differ for a reason that contains a text.
func declareAs(
	t *testing.T, s *admission.Service, o admission.DeclareOptions, b budget.Budget, reason string,
) admission.Declaration {
	t.Helper()
	got, d := s.DeclareFor(t.Context(), authz.Self(), b, o)
	if wantErr(t, d, nil); got.Matches != (reason == "") || !strings.Contains(got.Reason, reason) {
		t.Errorf("got matches %t because %q, want the reason %q", got.Matches, got.Reason, reason)
	}
	return got
}

// wantStored checks the limits of the budget "api", such as "5/1m0s 9/1h0m0s".
func wantStored(t *testing.T, c *client.Client, want string) {
	t.Helper()
	st, err := c.Admin().GetBudget(t.Context(), "api", "")
	var limits []string
	for _, l := range st.Budget.Limits {
		limits = append(limits, fmt.Sprintf("%d/%s", l.Amount, budget.FormatPer(l.Per)))
	}
	if got := strings.Join(limits, " "); err != nil || got != want {
		t.Errorf("got limits %q (%v), want %q", got, err, want)
	}
}

func put(t *testing.T, c *client.Client, b budget.Budget) {
	t.Helper()
	if _, err := c.Admin().PutBudget(t.Context(), b); err != nil {
		t.Fatal(err)
	}
}

func withHourly(b budget.Budget, n budget.Credits) budget.Budget {
	b.Limits = append(b.Limits, budget.Limit{Metric: "requests", Amount: n, Per: time.Hour})
	return b
}

func TestEditsInCodeAndTheirRollbacksTakeEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t).Client()))
		base, keyed, shadow := perMinute("api", 60), perMinute("api", 60), perMinute("api", 60)
		keyed.Keyed, shadow.Mode = true, budget.ModeShadow
		for _, o := range []admission.DeclareOptions{start, {}} {
			for _, edited := range []budget.Budget{
				perMinute("api", 2), withHourly(base, 9), keyed, shadow,
			} {
				declareAs(t, s, o, base, "")
				declareAs(t, s, o, edited, "")
			}
		}
		invalid := perMinute("api", 1)
		invalid.Parent = "missing"
		declareAs(t, s, start, invalid, "refused")

		// A client before 0.5.0 declares again after a rejection, which must not revert the edit.
		declareAs(t, s, start, keyed, "")
		want(t, s.Check(t.Context(), own("api")), admission.Invalid)
		declareAs(t, s, admission.DeclareOptions{}, base, "another version")
		sleep(2 * time.Second)
		declareAs(t, s, admission.DeclareOptions{}, base, "")
	})
}

func TestDeclarationsKeepTheSettingsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, perMinute("api", 60)).Client()
		s, applied := newService(t, admission.DefaultConfig(c)), perMinute("applied", 1)
		record := strings.Repeat("f", 24)
		applied.Sources = []budget.Source{{Kind: "apply", Name: "b.yaml", Record: record}}
		put(t, c, applied)
		declareAs(t, s, start, perMinute("applied", 2), "from apply b.yaml")
		declareAs(t, s, overwrite, perMinute("applied", 2), "")

		declareAs(t, s, start, perMinute("api", 50), "once with overwrite")
		declareAs(t, s, start, perMinute("api", 60), "") // adopts the budget
		put(t, c, withHourly(perMinute("api", 30), 900))
		for _, o := range []admission.DeclareOptions{start, overwrite} {
			declareAs(t, s, o, perMinute("api", 60), "from a command")
			wantStored(t, c, "30/1m 900/1h")
		}
		for _, n := range []budget.Credits{60, 70} {
			update := overwrite
			update.Limits = perMinute("api", n).Limits
			declareAs(t, s, update, perMinute("api", n), "has not written")
			declareAs(t, s, start, perMinute("api", 60), "from a command")
			wantStored(t, c, fmt.Sprintf("%d/1m 900/1h", n))
		}
		declareAs(t, s, start, perMinute("api", 80), "from a command")
		wantStored(t, c, "80/1m 900/1h")
	})
}

func TestRolloutsOfDeclarationsConverge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		// launch starts a process with an agent of its own, and returns what it does every 3 seconds.
		launch := func(n budget.Credits, o admission.DeclareOptions) (claim func()) {
			s, b := newService(t, admission.DefaultConfig(cluster.Client())), perMinute("api", n)
			versions := map[string]string{"api": declareAs(t, s, o, b, "").Version}
			return func() {
				renew, d := s.ClaimFor(t.Context(), authz.Self(), versions)
				if wantErr(t, d, nil); len(renew) > 0 {
					declareAs(t, s, admission.DeclareOptions{Mode: admission.DeclareRenew}, b, "")
				}
			}
		}
		c := cluster.Client()
		runFor := func(d time.Duration, want string, processes ...func()) {
			t.Helper()
			for range d / (3 * time.Second) {
				sleep(3 * time.Second)
				for _, claim := range processes {
					claim()
				}
			}
			wantStored(t, c, want)
		}
		old := launch(1, start)
		runFor(time.Minute, "1/1m", old)
		next := launch(2, start)
		other := newService(t, admission.DefaultConfig(c))
		for range 3 {
			declareAs(t, other, admission.DeclareOptions{Mode: admission.DeclareRenew},
				perMinute("api", 1), "another version")
			runFor(time.Minute, "2/1m", old, next)
		}
		runFor(15*time.Second, "1/1m", old)

		launch(3, admission.DeclareOptions{}) // a client that never claims
		runFor(5*time.Minute, "3/1m", old)
		runFor(15*time.Second, "1/1m", old)
	})
}

func TestDeclarationWithoutKeysErasesNoBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).Client()
		s, keyed := newService(t, admission.DefaultConfig(c)), perMinute("api", 60)
		keyed.Keyed = true
		declareAs(t, s, start, keyed, "")
		blocks := []budget.KeySettings{{Key: "evil", Blocked: true}}
		if _, err := c.Admin().SetKeys(t.Context(), "api", blocks, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
		declareAs(t, s, start, perMinute("api", 60), "")
		declareAs(t, s, start, keyed, "")
		if k, err := c.Admin().GetKey(t.Context(), "api", "evil"); err != nil || !k.Blocked {
			t.Errorf("got %+v, %v, want the block", k, err)
		}
	})
}

// Budgets once shared the entries of a small hash table, so a rejected request for one budget could
// make the service ignore an old client's declaration of another.
func TestRejectionsAffectOnlyTheirOwnBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, admission.DefaultConfig(newCluster(t).Client()))
		isStored := func(amount budget.Credits) bool {
			got, d := s.DeclareFor(t.Context(), authz.Self(), perMinute("api", amount),
				admission.DeclareOptions{Mode: admission.DeclareUnmarked})
			wantErr(t, d, nil)
			return got.Matches
		}
		reject := func(name string) {
			r := own(name)
			r.MaxWait = -1
			want(t, s.Wait(t.Context(), r), admission.Invalid)
		}
		isStored(5)
		for i := range 5000 {
			reject(fmt.Sprint("other", i))
		}
		if !isStored(6) {
			t.Error("a declaration was ignored after rejected requests for other budgets")
		}
		if reject("api"); isStored(7) {
			t.Error("a declaration was stored just after a rejected request for its budget")
		}
		if sleep(2 * time.Second); !isStored(7) {
			t.Error("a declaration was ignored 2 s after the last rejected request")
		}
	})
}
