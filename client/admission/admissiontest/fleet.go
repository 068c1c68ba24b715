package admissiontest

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

const (
	limit         = 5
	operatorToken = "operator-token"
	maxPolicyAge  = 2 * time.Minute
	// returnDelay is long enough for a refund or a release to reach the cluster.
	returnDelay = 2 * time.Second
)

// fleet is a cluster with three instances of a front end.
type fleet struct {
	t         *testing.T
	cluster   *clienttest.Coordinator
	frontends [3]Frontend
}

// newFleet starts a fleet. The last budget is Budget, and the others are its ancestors.
func (s Suite) newFleet(t *testing.T, budgets ...budget.Budget) *fleet {
	f := &fleet{t: t, cluster: clienttest.NewCoordinator(budgets...)}
	t.Cleanup(f.cluster.Close)
	f.setAccess()
	for i := range f.frontends {
		config := admission.DefaultConfig(f.operator())
		config.MaxPolicyAge = maxPolicyAge
		f.frontends[i] = s.Start(t, config)
	}
	return f
}

func (f *fleet) operator() *client.Client {
	return f.cluster.Client(client.WithToken(operatorToken), client.TokenInPlainText())
}

// setAccess replaces the access control policy. Without clients, everybody may lease.
func (f *fleet) setAccess(clients ...access.Client) {
	f.t.Helper()
	if len(clients) == 0 {
		clients = []access.Client{{Name: access.Everybody, Lease: []access.Scope{{Budget: "*"}}}}
	}
	admin := f.operator().Admin()
	policy, err := admin.GetAccess(f.t.Context())
	if err == nil {
		policy.Clients = append(clients, access.Client{Name: "operator", Operate: true,
			Tokens: []access.TokenHash{access.HashToken(operatorToken)}})
		_, err = admin.PutAccess(f.t.Context(), policy, false)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// check sends a request through the front end with index i, modulo their number.
func (f *fleet) check(i int, r Request) admission.Decision {
	return f.frontends[i%len(f.frontends)].Check(f.t.Context(), r)
}

// want stops the test unless d has an outcome, and returns d.
func (f *fleet) want(what string, d admission.Decision, o admission.Outcome) admission.Decision {
	f.t.Helper()
	if d.Outcome != o {
		f.t.Fatalf("%s: got %s (%v), want %s", what, d.Outcome, d.Err, o)
	}
	return d
}

// wantRemaining fails the test unless d reports the suite's limit with n credits remaining.
func (f *fleet) wantRemaining(what string, d admission.Decision, n int) {
	f.t.Helper()
	if d.Limit != limit || d.Remaining != budget.Credits(n) {
		f.t.Errorf("%s: got %d of %d remaining, want %d of %d", what, d.Remaining, d.Limit, n, limit)
	}
}

// exhaust spends the whole limit of r's account through one front end.
func (f *fleet) exhaust(i int, r Request) {
	f.t.Helper()
	for range limit {
		f.want("a request within the limit", f.check(i, r), admission.Allowed)
	}
}

// request returns a request for one credit.
func request(org, team string) Request {
	return Request{Budget: Budget, Labels: map[string]string{"org": org, "team": team},
		Cost: client.Cost{Metric: 1}}
}

func budgetOf(kind budget.Kind, amount budget.Credits, per time.Duration) budget.Budget {
	return budget.Budget{Name: Budget, Template: "{org}/{team}",
		Limits: []budget.Limit{{Metric: Metric, Kind: kind, Amount: amount, Per: per}}}
}

func perMinute(n budget.Credits) budget.Budget {
	return budgetOf(budget.KindWindow, n, time.Minute)
}

func slidingPerMinute(n budget.Credits) budget.Budget {
	return budgetOf(budget.KindSliding, n, time.Minute)
}

func bucketPerHour(n budget.Credits) budget.Budget {
	return budgetOf(budget.KindBucket, n, time.Hour)
}

func oneSlot() budget.Budget { return budgetOf(budget.KindSlots, 1, 10*time.Second) }
