package virtualkey

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testcluster"
)

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // virtual time

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run returns a store that runs until the test ends.
func run(t *testing.T, c *admin.Client) *Store {
	s := NewStore(c, nil)
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

// newKey returns a key of a team, whose token is the prefix and its name.
func newKey(name, team string) access.VirtualKey {
	return access.VirtualKey{Name: name, Hash: access.HashToken(admin.VirtualKeyPrefix + name),
		Labels: map[string]string{"team": team}}
}

func create(t *testing.T, c *admin.Client, keys ...access.VirtualKey) error {
	return c.CreateVirtualKeys(t.Context(), keys, nil)
}

// want authenticates the key with a name, and checks the error and the time that it takes.
func want(t *testing.T, s *Store, name string, wantErr error, within time.Duration) {
	t.Helper()
	began := time.Now()
	key, err := s.Authenticate(t.Context(), admin.VirtualKeyPrefix+name)
	if took := time.Since(began); !errors.Is(err, wantErr) || took > within ||
		err == nil && key.Name != name {
		t.Errorf("%s: got %+v, %v after %s, want %v within %s", name, key, err, took, wantErr, within)
	}
}

func TestLifecycleOnEveryGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.New(t, testcluster.Config{Nodes: 3})
		c := cluster.Admin()
		stores := []*Store{run(t, cluster.Admin()), run(t, cluster.Admin())}
		wantAll := func(name string, err error, within time.Duration) {
			t.Helper()
			for _, s := range stores {
				want(t, s, name, err, within)
			}
		}
		wantAll("a", ErrUnknown, minInterval)
		short := newKey("short", "x")
		short.ExpiresUnix = time.Now().Unix() + 3
		must(t, create(t, c, newKey("a", "x"), newKey("b", "x"), short))
		wantAll("a", nil, minInterval)
		wantAll("short", nil, 0)

		must(t, c.RevokeVirtualKeys(t.Context(), newKey("a", "x").Hash))
		sleep(pollInterval + time.Millisecond)
		wantAll("a", ErrUnknown, minInterval)

		cluster.Kill(cluster.Leader())
		wantAll("b", nil, 0)
		must(t, c.RevokeVirtualKeys(t.Context(), newKey("b", "x").Hash))
		sleep(3 * time.Second)
		wantAll("b", ErrUnknown, minInterval)
		wantAll("short", ErrExpired, 0)
	})
}

func TestUnknownTokensDoNotLoadTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		count := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, resp any,
			conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			calls.Add(1)
			return invoke(ctx, method, req, resp, conn, opts...)
		})
		s := run(t, testcluster.New(t, testcluster.Config{}).Admin(client.WithDialOptions(count)))
		testcluster.Eventually(t, "the store is ready", s.Ready)
		began, before := time.Now(), calls.Load()
		if _, err := s.Authenticate(t.Context(), "sk-other"); !errors.Is(err, ErrUnknown) ||
			time.Since(began) > 0 {
			t.Errorf("got %v after %s, want ErrUnknown at once", err, time.Since(began))
		}
		var callers sync.WaitGroup
		for i := range 1000 {
			callers.Go(func() { want(t, s, fmt.Sprint(i), ErrUnknown, minInterval) })
			sleep(time.Millisecond)
		}
		callers.Wait()
		if n := calls.Load() - before; n < 1 || n > 12 {
			t.Errorf("1,000 unknown tokens in a second caused %d requests, want 1..12", n)
		}
	})
}

func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.New(t, testcluster.Config{})
		must(t, create(t, cluster.Admin(), newKey("a", "x")))
		s := run(t, cluster.Admin())
		want(t, s, "a", nil, minInterval)
		cluster.Kill("n1")
		want(t, s, "b", ErrUnknown, maxWait)
		late := run(t, cluster.Admin())
		sleep(2 * readTimeout)
		want(t, late, "a", ErrUnavailable, 0)
		want(t, s, "a", nil, 0)
		want(t, s, "b", ErrUnknown, 0)

		s.mu.Lock() // an hour of failing connections would take too much CPU time
		s.validUntil = s.validUntil.Add(-MaxStaleness)
		s.mu.Unlock()
		want(t, s, "a", ErrUnavailable, 0)
		cluster.Start("n1")
		testcluster.Eventually(t, "both are ready", func() bool { return s.Ready() && late.Ready() })
		want(t, late, "a", nil, 0)
	})
}

// TestMissedRevocations: a gateway that has missed more revocations than the cluster remembers
// reloads all keys, in pages, and serves the old ones meanwhile.
func TestMissedRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{}).Admin()
		s := NewStore(c, nil)
		var keys []access.VirtualKey
		var hashes []access.TokenHash
		for i := range 15_100 {
			keys = append(keys, newKey(fmt.Sprint(i), "x"))
			keys[i].Labels, hashes = nil, append(hashes, keys[i].Hash)
		}
		must(t, create(t, c, keys[0], keys[15_099]))
		s.refresh(t.Context())
		must(t, create(t, c, keys...))
		must(t, c.RevokeVirtualKeys(t.Context(), hashes[:10_001]...))
		page, err := c.SyncVirtualKeys(t.Context(), s.cursor)
		if must(t, err); !page.Restart || !page.More {
			t.Fatalf("got restart %t and more %t, want both", page.Restart, page.More)
		}
		s.apply(page)
		want(t, s, "15099", nil, 0)
		must(t, c.RevokeVirtualKeys(t.Context(), hashes[10_001])) // it is in the first page
		s.refresh(t.Context())
		want(t, s, "0", ErrUnknown, maxWait)
		want(t, s, "10001", ErrUnknown, maxWait)
		if got := len(s.keys.byHash); got != 15_100-10_002 {
			t.Errorf("got %d keys, want %d", got, 15_100-10_002)
		}
	})
}

// TestRestore: a gateway of the lost cluster keeps its keys until the restore is complete.
func TestRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := testcluster.New(t, testcluster.Config{})
		old.Put(budget.Budget{Name: "llm",
			Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Second}}})
		s := NewStore(old.Admin(), nil)
		must(t, create(t, s.admin, newKey("a", "x")))
		backup, err := s.admin.Backup(t.Context())
		must(t, err)
		must(t, create(t, s.admin, newKey("later", "x")))
		s.refresh(t.Context())
		old.Close()

		s.admin = testcluster.New(t, testcluster.Config{}).Admin()
		_, err = s.admin.Restore(t.Context(), backup, func(admin.RestoredBudget) {
			s.refresh(t.Context())
			want(t, s, "a", nil, 0)
		})
		must(t, err)
		s.refresh(t.Context())
		want(t, s, "a", nil, 0)
		want(t, s, "later", ErrUnknown, maxWait)
	})
}

func TestPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.New(t, testcluster.Config{})
		as := func(token string) *admin.Client {
			return cluster.Admin(client.WithToken(token), client.TokenInPlainText())
		}
		team := func(name string) []access.Scope {
			return []access.Scope{{Budget: access.VirtualKeys, Labels: map[string]string{"team": name}}}
		}
		clients := []access.Client{{Name: "gateway", Read: team("x")}, {Name: "ops", Operate: true},
			{Name: "portal", Change: []access.Scope{{Budget: access.VirtualKeys}}},
			{Name: "lead", Change: team("x")}, {Name: "agent", Change: []access.Scope{{Budget: "*"}}},
			{Name: "app", Lease: []access.Scope{{Budget: "llm"}}}}
		for i, c := range clients {
			clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
		}
		var revision uint64
		apply := func() {
			_, err := as("ops").PutAccess(t.Context(), admin.Access{Revision: revision, Clients: clients},
				false)
			must(t, err)
			revision++
			sleep(pollInterval + time.Millisecond)
		}
		apply()
		x, y, files := newKey("x", "x"), newKey("y", "y"), newKey("files", "x")
		files.AllowFiles = true
		must(t, create(t, as("lead"), x))
		must(t, create(t, as("portal"), y))
		_, listErr := as("app").VirtualKeys(t.Context(), nil)
		_, keyErr := as(admin.VirtualKeyPrefix + "x").Budgets(t.Context())
		for what, err := range map[string]error{
			"a wildcard creates":         create(t, as("agent"), newKey("z", "x")),
			"another team's key":         create(t, as("lead"), newKey("z", "x"), newKey("w", "y")),
			"a team's key with files":    create(t, as("lead"), files),
			"a reader revokes":           as("gateway").RevokeVirtualKeys(t.Context(), x.Hash),
			"another team revokes":       as("lead").RevokeVirtualKeys(t.Context(), x.Hash, y.Hash),
			"a team creates the secret":  as("lead").EnsureObjectSecret(t.Context()),
			"a limiter lists":            listErr,
			"a virtual key uses the API": keyErr,
		} {
			if !errors.Is(err, admin.ErrNotAllowed) {
				t.Errorf("%s: got %v, want ErrNotAllowed", what, err)
			}
		}
		must(t, as("portal").EnsureObjectSecret(t.Context()))
		for name, want := range map[string]int{"portal": 1, "lead": 0} {
			page, err := as(name).SyncVirtualKeys(t.Context(), admin.VirtualKeyCursor{})
			if err != nil || len(page.ObjectSecrets) != want || page.NeedsObjectSecret {
				t.Errorf("%s: got %+v, %v, want %d secrets", name, page, err, want)
			}
		}
		if found, err := as("lead").FindVirtualKeys(t.Context(), strings.Fields("x y z"), nil); err !=
			nil || len(found) != 1 {
			t.Errorf("got %+v, %v, want only key x", found, err)
		}

		s := run(t, as("gateway"))
		want(t, s, "x", nil, minInterval)
		want(t, s, "y", ErrUnknown, minInterval)
		clients[0].Read = team("y")
		apply()
		want(t, s, "x", ErrUnknown, minInterval)
		want(t, s, "y", nil, 0)
		clients[0].Read = nil
		apply()
		want(t, s, "y", ErrUnavailable, 0)
	})
}

func BenchmarkAuthenticate(b *testing.B) {
	s, page := NewStore(nil, nil), admin.VirtualKeyChanges{Created: map[uint64]access.VirtualKey{}}
	tokens := make([]string, 100_000)
	for i := range tokens {
		page.Created[uint64(i)], tokens[i] = admin.NewVirtualKey(fmt.Sprint(i))
	}
	s.apply(page)
	s.validUntil = time.Now().Add(MaxStaleness)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := s.Authenticate(b.Context(), tokens[i%len(tokens)]); err != nil {
			b.Fatal(err)
		}
	}
}
