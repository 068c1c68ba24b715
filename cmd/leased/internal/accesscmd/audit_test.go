package accesscmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// clusterLog collects the JSON logs of all nodes.
type clusterLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *clusterLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *clusterLog) configure(cfg *node.Config) {
	cfg.Logger = slog.New(slog.NewJSONHandler(l, nil))
}

// wantLines checks how often a text is in the log.
func (l *clusterLog) wantLines(t *testing.T, text string, want int) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Count(l.text.String(), text); got != want {
		t.Errorf("the log has %s %d times, want %d:\n%s", text, got, want, &l.text)
	}
}

func auditedBudget(name string, amount budget.Credits) budget.Budget {
	return budget.Budget{Name: name,
		Limits: []budget.Limit{{Metric: "calls", Amount: amount, Per: time.Minute}}}
}

// auditLines returns "actor action object" for each record that a command line selects.
func auditLines(t *testing.T, args ...string) string {
	t.Helper()
	r := leased(t, "", append([]string{"audit", "-o", "json"}, args...)...)
	var records []admin.AuditRecord
	if err := json.Unmarshal([]byte(r.Out), &records); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	var lines []string
	for _, r := range records {
		lines = append(lines, r.Client+" "+r.Action+" "+r.Budget+r.Target)
	}
	return strings.Join(lines, "\n")
}

func TestAuditSurvivesFailoverAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log clusterLog
		c := clitest.StartCluster(t, testcluster.Config{Nodes: 3, Spares: 1, Configure: log.configure})
		c.Put(auditedBudget("api", 10), auditedBudget("api", 10))
		token := admin.NewToken()
		t.Setenv(cli.TokenEnv, token)
		_, err := c.Admin(client.WithToken(token), client.TokenInPlainText()).PutAccess(t.Context(),
			admin.Access{Clients: []access.Client{{Name: "alice", Operate: true,
				Tokens: []access.TokenHash{access.HashToken(token)}}}}, false)
		if err != nil {
			t.Fatal(err)
		}
		// A follower forwards this call.
		ctx := metadata.AppendToOutgoingContext(t.Context(), wire.TokenHeader, token,
			wire.SourceHeader, wire.EncodeSource("deploy", "ci"))
		_, err = leasedv1.NewBudgetsClient(c.Conn(c.Follower())).DeleteBudget(ctx,
			&leasedv1.DeleteBudgetRequest{Name: "api"})
		if err != nil {
			t.Fatal(err)
		}
		c.Start("n4")
		c.WaitReady()
		leased(t, "", "cluster", "remove", "n4").WantOut(t, ".*")
		c.Kill("n4")
		want := "alice member.remove n4\n member.promote n4\n member.join n4\n" +
			"alice budget.delete api\n token.create alice\n client.create alice\n access.enable \n" +
			" budget.create api\n cluster.members \n cluster.upgrade "
		c.Kill(c.Leader())
		if got := auditLines(t); got != want {
			t.Errorf("after a failover: got\n%s\nwant\n%s", got, want)
		}
		c.Close()
		for _, id := range []string{"n1", "n2", "n3"} {
			c.Start(id)
		}
		if got := auditLines(t); got != want {
			t.Errorf("after a restart: got\n%s\nwant\n%s", got, want)
		}
		log.wantLines(t, `"action":"budget.create"`, 1)
		log.wantLines(t, `"action":"budget.delete","client":"alice"`, 1)
		log.wantLines(t, fmt.Sprintf("%x", access.HashToken(token))[:8], 0)
		leased(t, "", "audit", "--client", "deploy", "--since", "1d").WantOut(t,
			`ID +TIME +ACTOR +ACTION +OBJECT +CHANGE\n`+
				`7 +2000-01-01T\S+Z +alice +budget.delete +api +limits.calls: 10 per 1m -> \(none\)\n`)
		t.Setenv(cli.TokenEnv, "")
		leased(t, "", "audit").WantError(t, cli.ExitNotAllowed,
			".*lacks the permission to see any budget.*")
	})
}

// TestAuditAfterRoutineTraffic: resets after logins used to evict an operator's record, silently.
func TestAuditAfterRoutineTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clitest.StartCluster(t, testcluster.Config{Nodes: 3})
		b := auditedBudget("logins", 10)
		b.Keyed = true
		c.Put(b)
		follower := leasedv1.NewCreditsClient(c.Conn(c.Follower()))
		reset := func(ctx context.Context, key string) {
			_, err := follower.CreditAccount(ctx,
				&leasedv1.CreditAccountRequest{Id: "1", Budget: "logins", Key: key, ResetUsage: true})
			if err != nil {
				t.Fatal(err)
			}
		}
		// A record names only a key that the budget knows.
		known := []budget.KeySettings{{Key: "acme", Blocked: true}}
		if _, err := c.Admin().SetKeys(t.Context(), "logins", known, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
		reset(wire.AsOperator(t.Context()), "acme")
		for i := range fsm.MaxAuditRecords + 1 { // they differ from it only in that mark
			reset(t.Context(), fmt.Sprint("user-", i))
		}
		reset(wire.OnBehalfOf(t.Context(), "alïce", "192.0.2.1"), "relayed")

		r := leased(t, "", "audit", "--key", "acme")
		want := `(?s)audit.drop +logins account.reset +dropped 62 records.*account.reset +logins "acme"`
		if !regexp.MustCompile(want).MatchString(r.Out) {
			t.Errorf("got %+v, want %s", r, want)
		}
		r = leased(t, "", "audit", "--limit", "1", "-o", "json")
		if !strings.Contains(r.Err, "dropped 62 records") ||
			!strings.Contains(r.Out, `"for_address": "192.0.2.1"`) {
			t.Errorf("got %+v, want the relayed record and a warning", r)
		}
		if r = leased(t, "", "audit", "--client", "alïce"); !strings.Contains(r.Out, " (for alïce) ") {
			t.Errorf("got %+v, want the relay's claim", r)
		}
		leased(t, "", "audit", "--action", "budget").WantOut(t, `(?s).*budget.create.*`)
	})
}

func TestAuditListsEveryKeyOfAnImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log clusterLog
		c := clitest.StartCluster(t, testcluster.Config{Configure: log.configure})
		b := auditedBudget("api", 10)
		b.Keyed = true
		c.Put(b)
		keys := make([]budget.KeySettings, 100)
		for i := range keys {
			keys[i] = budget.KeySettings{Key: fmt.Sprint("k", i), Blocked: true}
		}
		_, err := c.Admin().SetKeys(t.Context(), "api", keys, admin.SetKeysOptions{})
		if err != nil {
			t.Fatal(err)
		}
		leased(t, "", "audit", "--action", "key").WantOut(t,
			`(?s).*changed_keys: \(none\) -> 100\n.*and 98 more\n`)
		leased(t, "", "audit", "--key", "k99").WantOut(t,
			`[^\n]*\n[^\n]*key.batch +api +keys.k99: \(none\) -> blocked=true\n`)
		log.wantLines(t, `"field":"keys.k`, len(keys))
		log.wantLines(t, `"part":2`, 1)

		network := []budget.KeySettings{{Key: "2001:db8::/64", Blocked: true}}
		if _, err = c.Admin().SetKeys(t.Context(), "api", network, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
		leased(t, "", "audit", "--key", "2001:db8::1").WantOut(t, `(?s).*2001:db8::/64.*blocked.*`)
	})
}

// A filter that hides the budget's edits must not hide the calendar unit that they define.
func TestAuditCallsAMonthAMonth(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		for i, limit := range []budget.Limit{{Per: 720 * time.Hour}, {Align: budget.AlignMonth}} {
			limit.Metric, limit.Amount = "calls", 100
			c.Put(budget.Budget{Name: "b", Keyed: true, Limits: []budget.Limit{limit}})
			_, err := c.Admin().SetLimit(t.Context(), "b",
				admin.LimitSetting{Metric: "calls", Key: fmt.Sprint("k", i), Amount: 5})
			if err != nil {
				t.Fatal(err)
			}
		}
		leased(t, "", "audit", "--action", "override").WantOut(t,
			`(?s).*"k1" [^\n]* 5 per month\n.*"k0" [^\n]* 5 per 30d\n`)
	})
}

func TestAuditPages(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		clients := make([]access.Client, 600) // more than a page
		for i := range clients {
			clients[i].Name = fmt.Sprintf("c%03d\u202e", i)
		}
		if _, err := c.Admin().PutAccess(t.Context(), admin.Access{Clients: clients}, true); err != nil {
			t.Fatal(err)
		}
		all := auditLines(t, "--action", "client", "--limit", "0")
		if got := strings.Count(all, "client.create"); got != len(clients) {
			t.Errorf("got %d records, want %d", got, len(clients))
		}
		r := leased(t, "", "audit", "--limit", "550")
		if strings.Count(r.Out, "client.create") != 550 || strings.Contains(r.Out, "\u202e") ||
			!strings.Contains(r.Err, "older records") {
			t.Errorf("got %+v, want 550 escaped records and a note", r)
		}
		leased(t, "", "audit", "--until", "1999-01-01", "-o", "json").WantOut(t, `\[\]\n`)
	})
}

func TestAuditFlags(t *testing.T) {
	clitest.Offline(t)
	for args, want := range map[string]string{
		"--since yesterday":     `--since is "yesterday": it must be a month .*`,
		"--since 1h --until 2h": `--since is "1h": it must be before --until, "2h"`,
		"--action budgets":      `--action is "budgets": it must be one of .*budget.create.*`,
		"--limit -1":            `--limit is -1: .*`,
	} {
		leased(t, "", strings.Fields("audit "+args)...).WantError(t, cli.ExitUsage, want)
	}
}
