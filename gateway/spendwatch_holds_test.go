package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admin"
)

// heldUpstream responds once it has received the number of output tokens to report.
type heldUpstream chan int

func (u heldUpstream) RoundTrip(r *http.Request) (*http.Response, error) {
	body := fmt.Sprintf(`{"usage":{"prompt_tokens":1,"completion_tokens":%d}}`, <-u)
	return &http.Response{StatusCode: http.StatusOK, Request: r, Header: http.Header{},
		Body: io.NopCloser(strings.NewReader(body))}, nil
}

// begin starts a request that can cost some dollars, at one dollar per thousand output tokens.
func (g *watchedGateway) begin(team string, dollars int) {
	r := httptest.NewRequest("POST", "/v1/chat/completions",
		strings.NewReader(fmt.Sprintf(`{"model":"m","max_tokens":%d}`, dollars*1000)))
	r.Header.Set("X-Api-Key", g.tokens[team])
	go g.ServeHTTP(httptest.NewRecorder(), r)
}

// wantRed checks the accounts of team red, in whole dollars, in each view that reports them.
func (g *watchedGateway) wantRed(spent, held int) {
	g.t.Helper()
	<-time.After(2 * time.Second)
	line := func(account string, limit int) string {
		return fmt.Sprintf("%s: %d.00 - %d.00 - %d.00 = %d.00", account, limit, spent, held,
			max(0, limit-spent-held))
	}
	g.wantSpend("red", http.StatusOK, line("model map[model:m team:red]", 50),
		line("team map[team:red]", 10), fmt.Sprintf("provider, shared: 99.00 - %d.00", spent))
	cluster := g.cfg.Client.Admin()
	page, err := cluster.Accounts(g.t.Context(), "team", admin.AccountQuery{})
	g.must(err)
	status, err := cluster.GetBudget(g.t.Context(), "team", "red")
	g.must(err)
	if l, used := page.Accounts[0].Limits[0], status.Limits[0].Used; int(l.Leased) != held*1e6 ||
		int(l.Spent+l.Debt) != spent*1e6 || int(used) != (spent+held)*1e6 {
		g.t.Errorf("got %+v and %d used, want $%d spent and $%d held", l, used, spent, held)
	}
}

func TestSpendViewsFollowTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		upstream := make(heldUpstream)
		g := newWatchedGateway(t, func(g *watchedGateway) {
			g.cfg.Base, g.cfg.Prices = upstream, priceTable(t, "{model: m, input: 0, output: 1000}")
		})
		g.begin("red", 9)
		g.wantRed(0, 9)
		g.wantAlerts(0)
		g.wantRed(0, 9)
		<-time.After(2 * time.Minute) // longer than a lease
		g.wantRed(0, 9)
		upstream <- 2000
		g.wantRed(2, 0)
		g.begin("red", 7)
		g.wantRed(2, 7)
		upstream <- 13_000
		g.wantRed(15, 0)
		g.wantAlerts(1, "accounts 1", "ratio 1.5")
	})
}

func TestHoldOfAnEarlierWindowIsNotShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		upstream := make(heldUpstream)
		g := newWatchedGateway(t, func(g *watchedGateway) {
			g.cfg.Base, g.cfg.Prices = upstream, priceTable(t, "{model: m, input: 0, output: 1000}")
		})
		const team = "team map[team:red]: 10.00 - 0.00 - 0.00 = 10.00"
		g.begin("red", 9)
		<-time.After(11 * time.Minute)
		g.wantSpend("red", http.StatusOK, "model map[model:m team:red]: 50.00 - 0.00 - 9.00 = 41.00",
			team, "provider, shared: 99.00 - 0.00")
		upstream <- 8000
		g.wantAlerts(0)
		g.wantSpend("red", http.StatusOK, "model map[model:m team:red]: 50.00 - 8.00 - 0.00 = 42.00",
			team, "provider, shared: 99.00 - 8.00")
	})
}
