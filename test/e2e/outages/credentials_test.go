package outages

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/test/testcluster"
)

// putClients enables access control for an operator and for clients whose token is their name.
func putClients(t *testing.T, ops *admin.Client, clients ...access.Client) {
	t.Helper()
	policy, err := ops.GetAccess(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	policy.Clients = append(clients, access.Client{Name: "ops", Operate: true})
	for i, c := range policy.Clients {
		policy.Clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
	}
	if _, err := ops.PutAccess(t.Context(), policy, false); err != nil {
		t.Fatal(err)
	}
}

// requestPaths returns a request on each path of limiters that fail open.
func requestPaths(t *testing.T, c *client.Client) map[string]func(context.Context) error {
	t.Helper()
	single, err := c.Limiter(t.Context(), "single", client.FailOpen())
	keyed, keyedErr := c.Keyed(t.Context(), "keyed", client.FailOpen())
	if err := errors.Join(err, keyedErr); err != nil {
		t.Fatal(err)
	}
	return map[string]func(context.Context) error{
		"limiter": func(ctx context.Context) error { return single.Wait(ctx, 1) },
		"direct":  func(ctx context.Context) error { return keyed.For("a").Wait(ctx, 1) },
		"reservation": func(ctx context.Context) error {
			_, err := keyed.For("b").TryReserve(ctx, client.Cost{"requests": 1})
			return err
		},
		"joint": func(ctx context.Context) error {
			one := client.Request{N: 1}
			_, err := client.AdmitAll(ctx, client.Part{Key: keyed.For("c"), Request: one},
				client.Part{Key: keyed.For("d"), Request: one})
			return err
		},
	}
}

func TestLostAccessIsAnErrorUntilItIsRepaired(t *testing.T) {
	app := access.Client{Name: "app", Lease: []access.Scope{{Budget: "*"}}}
	elsewhere := access.Client{Name: "app", Lease: []access.Scope{{Budget: "other"}}}
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeStrict, budget.ModeShadow} {
		for _, broken := range [][]access.Client{nil, {elsewhere}} {
			synctest.Test(t, func(t *testing.T) {
				cluster := testcluster.New(t, testcluster.Config{})
				b := budget.Budget{Name: "single",
					Rules:  budget.Rules{Mode: mode, Degraded: budget.DegradedOpen},
					Limits: []budget.Limit{{Metric: "requests", Amount: 10, Per: time.Second}}}
				cluster.Put(b)
				b.Name, b.Keyed = "keyed", true
				cluster.Put(b)
				ops := cluster.Admin(client.WithToken("ops"), client.TokenInPlainText())
				putClients(t, ops, app)
				paths := requestPaths(t, cluster.Client(client.WithToken("app"), client.TokenInPlainText()))
				want := func(want error) {
					t.Helper()
					for range 5 {
						for name, request := range paths {
							if err := request(t.Context()); !errors.Is(err, want) {
								t.Fatalf("mode %q, clients %v, %s: got %v, want %v", mode, broken, name, err, want)
							}
						}
						time.Sleep(time.Second) //nolint:forbidigo // virtual time
					}
					warnings := cluster.Node("n1").Status().Warnings
					if len(warnings) > 0 != (want != nil) {
						t.Errorf("got the warnings %q while requests end with %v", warnings, want)
					}
				}
				want(nil)
				putClients(t, ops, slices.Clone(broken)...)
				time.Sleep(3 * time.Second) //nolint:forbidigo // virtual time; the leases expire
				want(client.ErrNotAllowed)
				putClients(t, ops, app)
				time.Sleep(30 * time.Second) //nolint:forbidigo // virtual time
				want(nil)
			})
		}
	}
}

func TestAnUntrustedClusterIsNoOutage(t *testing.T) {
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback, TLS: true})
	dir := t.TempDir()
	other, err := certs.NewAuthority(time.Hour)
	if err == nil {
		err = other.Issue(dir, certs.Subject{Name: "client", Valid: time.Hour})
	}
	if err != nil {
		t.Fatal(err)
	}
	c := cluster.Client(client.WithTLS(dir))
	l, err := c.Limiter(t.Context(), "api", client.FailOpen(), client.InBackground())
	if err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the limiter stops failing open",
		func() bool { return !l.Allow().Allowed() })
	config := admission.DefaultConfig(c)
	config.FailOpen = true
	service, err := admission.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = service.Close(context.Background()) }) // it has no credits to return
	decisions := make(chan admission.Decision)
	callers := []authz.Caller{authz.Self(), {}}
	for _, caller := range callers {
		go func() {
			decisions <- service.Check(t.Context(), admission.Request{Caller: caller, Budget: "api"})
		}()
	}
	if d, err := l.Decide(t.Context(), 1); d.Verdict != client.NotAllowed {
		t.Errorf("got %s (%v), %v, want not allowed", d.Verdict, d.Err(), err)
	}
	for range callers {
		if d := <-decisions; d.Outcome != admission.Forbidden {
			t.Errorf("got %s (%v), want forbidden", d.Outcome, d.Err)
		}
	}
	if c.Outage() > 0 {
		t.Error("the client reports an outage")
	}
}
