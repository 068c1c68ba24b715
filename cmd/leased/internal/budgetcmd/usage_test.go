package budgetcmd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// spendUnevenly uses a limiter in bursts and pauses, so that leases expire with credits left, and
// with reservations that are settled early, late and above their cost. It returns what it used.
func spendUnevenly(t *testing.T, l interface {
	Wait(context.Context, int64) error
	Reserve(context.Context, client.Cost) (*client.Reservation, error)
}) (used int64) {
	t.Helper()
	for i := range int64(60) {
		if err := l.Wait(t.Context(), 1+i%3); err != nil {
			t.Fatal(err)
		}
		used += 1 + i%3
		if clitest.Sleep(20 * time.Millisecond); i%20 != 19 {
			continue
		}
		clitest.Sleep(3 * time.Second)
		r, err := l.Reserve(t.Context(), client.Cost{"calls": 30})
		if err != nil {
			t.Fatal(err)
		}
		clitest.Sleep(time.Duration(i/20) * 2 * time.Second)
		actual := []int64{5, 7, 5000}[i/20]
		if err := r.Settle(client.Cost{"calls": actual}); err != nil {
			t.Fatal(err)
		}
		used += actual
	}
	return used
}

func TestUsageEqualsWhatCallersSpent(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		synctest.Test(t, func(t *testing.T) {
			c := clitest.StartCluster(t, testcluster.Config{Nodes: 3})
			limits := []budget.Limit{{Metric: "calls", Kind: kind, Amount: 1000, Per: time.Second}}
			c.Put(budget.Budget{Name: "all", Limits: limits},
				budget.Budget{Name: "b", Keyed: true, Parent: "all", Limits: limits})
			cl := c.Client()
			l, err := cl.Limiter(t.Context(), "b", client.WithKey("own"))
			if err != nil {
				t.Fatal(err)
			}
			keyed, err := cl.Keyed(t.Context(), "b")
			if err != nil {
				t.Fatal(err)
			}
			own := spendUnevenly(t, l)
			if err := l.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			child := spendUnevenly(t, keyed.For("child"))
			if err := cl.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.Kill(c.Leader())
			leased(t, "", "usage", "b", "--by", "total").WantOut(t,
				fmt.Sprintf(`.*total +child +calls +%d\ntotal +own +calls +%d\n$`, child, own))
			leased(t, "", "usage", "all").WantOut(t, fmt.Sprintf(`.*-01-01 +- +calls +%d\n`, child+own))
		})
	}
}

func TestUsageInTheZoneOfTheQuota(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(budget.Budget{Name: "b", History: &budget.History{Days: 9, Keys: 1},
			Limits: []budget.Limit{
				{Metric: "calls", Amount: 100, Align: budget.AlignDay, Zone: "Atlantic/Azores"}}})
		midnight := time.Date(2000, 1, 1, 1, 0, 0, 0, time.UTC)
		for i, at := range []time.Time{midnight.Add(-5 * time.Minute), midnight.Add(5 * time.Minute)} {
			clitest.Sleep(time.Until(at))
			leased(t, "", "reserve", "b", "--cost", fmt.Sprint("calls=", 3+i)).WantOut(t, ".+")
		}
		usage := func(args string) clitest.Result {
			return leased(t, "", strings.Fields("usage b "+args)...)
		}
		usage("").WantOut(t, `.*USED\n2000-01-01 +- +calls +7\n$`)
		usage("--zone quota").WantOut(t, `.*\n1999-12-31 +- +calls +3\n2000-01-01 +- +calls +4\n$`)
		r := usage("--zone Atlantic/Azores --from 2000-01-01 --by total")
		if r.WantOut(t, `.*USED\ntotal +- +calls +4\n$`); r.Err != "" {
			t.Errorf("got the warning %q", r.Err)
		}
		usage("--zone Europe/Berlin").WantError(t, cli.ExitUsage, ".*only from 2000-01-03.*")
		usage("--zone Asia/Kolkatta").WantError(t, cli.ExitUsage, ".*--zone.*mean Asia/Kolkata.*")
	})
}

func TestUsageHintsAtTheZoneOnATerminal(t *testing.T) {
	u, page := usageFlags{}, admin.UsagePage{QuotaZone: "Asia/Tokyo"}
	hint, none := u.zoneNotes(page, true), u.zoneNotes(page, false)
	if len(hint) != 1 || !strings.Contains(hint[0], "--zone quota") || none != nil {
		t.Errorf("got %q on a terminal and %q in a pipe, want a hint and nothing", hint, none)
	}
}

func TestEvictionWarningDoesNotAskForMoreKeys(t *testing.T) {
	got := missingKeysWarning("b", true)
	if !strings.Contains(got, "memory bound") || strings.Contains(got, "Raise") {
		t.Errorf("got %q, want the memory bound as the cause", got)
	}
}

// The default timeout ended a list of keys while the leader was scanning millions of accounts.
func TestKeyListWaitsForTheScan(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(budget.Budget{Name: "b", Keyed: true,
			Limits: []budget.Limit{{Metric: "calls", Amount: 10, Per: time.Hour}}})
		slowScan := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if strings.HasSuffix(method, "/ListAccounts") {
				clitest.Sleep(3 * cli.DefaultTimeout)
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		}
		clitest.ClientOptions = append(clitest.ClientOptions,
			client.WithDialOptions(grpc.WithChainUnaryInterceptor(slowScan)))
		program.Expect(t, cli.ExitOK, "", "key list b --top 1", "no matching keys")
		program.Expect(t, cli.ExitUnavailable, "", "key list b --top 1 --timeout 10s", "within 10s")
	})
}

func TestUsageReports(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(budget.Budget{Name: "llm", Keyed: true, Template: "{team}/{model}",
			History: &budget.History{Hours: 2, Days: 2, Keys: 3},
			Limits:  []budget.Limit{{Metric: "usd", Amount: 1000, Per: 24 * time.Hour}}})
		for i, key := range []string{"red/big", "=1+1/big", "red/small", "late/big"} {
			team, model, _ := strings.Cut(key, "/")
			leased(t, "", "reserve", "llm", "--cost", fmt.Sprint("usd=", 10<<i),
				"--label", "team="+team, "--label", "model="+model).WantOut(t, ".+")
		}
		r := leased(t, "", "usage", "llm", "--group-by", "team", "--by", "month", "-o", "csv")
		want := "period,team,metric,used,other\n2000-01,'=1+1,usd,20,false\n" +
			"2000-01,red,usd,50,false\n2000-01,,usd,80,true\n"
		if strings.ReplaceAll(r.Out, "\r", "") != want || !strings.Contains(r.Err, "history.keys") {
			t.Errorf("got %+v, want %q and a warning", r, want)
		}
		leased(t, "", "usage", "llm", "--sum", "--by", "hour", "-o", "json").WantOut(t,
			`.*\{"period":"2000-01-01T00:00:00Z","metric":"usd","used":150\}.*`)
		leased(t, "", "key", "list", "llm", "--top", "1").WantOut(t,
			`.*\nlate/big +- +usd/\w+ +1000 +0 +80 +920 +false\n$`)
		leased(t, "", "usage", "llm", "--group-by", "org").WantError(t, cli.ExitUsage, ".*team, model.*")
		leased(t, "", "usage", "llm", "--from", "March").WantError(t, cli.ExitUsage, ".*--from.*")
		leased(t, "", "usage", "lln").WantError(t, cli.ExitNotFound, ".*did you mean llm.*")
		leased(t, "", "key", "list", "llm", "--top", "1", "--by", "eur").WantError(t,
			cli.ExitUsage, ".*usd.*")

		ops, red := admin.NewToken(), admin.NewToken()
		_, err := c.Admin(client.WithToken(ops), client.TokenInPlainText()).PutAccess(t.Context(),
			admin.Access{Clients: []access.Client{
				{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken(ops)}},
				{Name: "red", Tokens: []access.TokenHash{access.HashToken(red)},
					Read: []access.Scope{{Budget: "llm", Labels: map[string]string{"team": "red"}}}},
			}}, false)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv(cli.TokenEnv, red)
		leased(t, "", "key", "list", "llm").WantOut(t, `KEY.*?BLOCKED(\nred/[^\n]*){2}\n`)
		if r := leased(t, "", "usage", "llm"); strings.Count(r.Out, "\n") != 3 ||
			strings.Count(r.Out, " red/") != 2 {
			t.Errorf("got %+v, want only the keys of red", r)
		}
		for _, args := range []string{"usage llm --key late/big", "usage llm --sum", "usage other",
			"key list llm --key late/big"} {
			leased(t, "", strings.Fields(args)...).WantError(t, cli.ExitNotAllowed, ".*lacks the.*")
		}
	})
}

// Scripts read the last column of CSV, so a report adds the uncertain credits only on request.
func TestUsageCSVWarnsOfUncertainCredits(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(budget.Budget{Name: "b",
			Limits: []budget.Limit{{Metric: "calls", Amount: 1e6, Per: time.Hour}}})
		l, err := c.Client().Limiter(t.Context(), "b")
		for i := 0; i < 50 && err == nil; i++ {
			err = l.Wait(t.Context(), 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		for flag, header := range map[string]string{"false": "used", "true": "used,uncertain"} {
			r := leased(t, "", "usage", "b", "--sum", "-o", "csv", "--uncertain="+flag)
			if lines := strings.Fields(r.Out); len(lines) != 2 || lines[0] != "period,metric,"+header ||
				strings.Contains(r.Err, "--uncertain") != (flag == "false") {
				t.Errorf("--uncertain=%s: got %+v, want %s last, and a warning without the flag",
					flag, r, header)
			}
		}
	})
}
