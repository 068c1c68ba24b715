package node

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/transport"
)

// overviewOf returns what a node shows of what is found, to one who may see everything.
func overviewOf(t *testing.T, n *Node, find string) (d overview.Document) {
	t.Helper()
	everything, _ := (*access.Rights)(nil).Of(access.Caller{})
	data, err := n.overview(t.Context(), transport.OverviewQuery{By: everything, Find: find})
	if err == nil {
		err = json.Unmarshal(data, &d)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestOverview: the leader shows what is used, who holds it and what it denied; a follower shows
// the same, denials included, in the window that has begun meanwhile, and how old its state is.
func TestOverview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		leader := c.leader("")
		h := openHolder(t, leader, 100)
		propose(t, leader, h.ask(80))
		for range 3 {
			if got := propose(t, leader, h.ask(50)); got.Code != fsm.CodeDenied {
				t.Fatalf("got %+v", got)
			}
		}
		propose(t, leader, h.ask(101))
		d := overviewOf(t, leader, "")
		if l := d.Limits[0]; len(d.Limits) != 1 || l.Used != 80 || l.Left != 20 || l.Amount != 100 {
			t.Errorf("limits: %+v", d.Limits)
		}
		if o := d.Holders[0].Holdings; len(d.Holders) != 1 || o[0].Amount != 80 || o[0].Of != 100 {
			t.Errorf("holders: %+v", d.Holders)
		}
		if n := d.Denials; len(n) != 2 || n[0].Count != 3 || n[0].Reason != "used_up" ||
			n[1].Count != 1 || n[1].Reason != "too_large" || n[0].Budget != "b" {
			t.Errorf("denials: %+v", n)
		}
		if d.Health != overview.HealthOK || len(d.Leaders) == 0 || d.AgeMS != 0 ||
			d.Leaders[len(d.Leaders)-1].Leader != leader.ID() {
			t.Errorf("got %+v", d)
		}
		if d := overviewOf(t, leader, "other"); len(d.Limits)+len(d.Holders)+len(d.Denials) != 0 {
			t.Errorf("found %+v", d)
		}

		follower := c.nodes[c.followersOf(leader)[0]]
		c.converged()
		d = overviewOf(t, follower, "")
		if len(d.Limits) != 1 || d.Limits[0].Used != 80 || len(d.Holders) != 1 || len(d.Denials) != 2 ||
			d.Denials[0].Count != 3 || d.DenialsError != "" {
			t.Errorf("a follower shows %+v", d)
		}
		over := time.Duration(d.Limits[0].EndsInMS+1000) * time.Millisecond
		time.Sleep(over) //nolint:forbidigo // in a synctest bubble
		if d = overviewOf(t, follower, ""); d.Limits[0].Used != 0 || len(d.Holders) != 0 {
			t.Errorf("a follower shows an old window: %+v", d)
		}
		c.cut(follower.ID())
		time.Sleep(10 * time.Second) //nolint:forbidigo // in a synctest bubble
		if d = overviewOf(t, follower, ""); d.Health != overview.HealthDown || d.AgeMS < 9000 ||
			d.DenialsError == "" {
			t.Errorf("a follower that was cut off shows %+v", d)
		}
	})
}

// TestPageIsServed: the page, its data, and nothing else are below /, and only to be read.
func TestPageIsServed(t *testing.T) {
	n := startSingle(t, serveHTTP)
	keyed := budget.Budget{Name: "users", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 500, Per: time.Minute}}}
	propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: keyed}})
	for _, c := range []struct {
		method, path string
		status       int
		has          string
	}{
		{"GET", "/", http.StatusOK, "<title>leased</title>"},
		{"GET", "/overview.json", http.StatusOK, `"keyed":true,"amount":500`},
		{"GET", "/overview.json?find=" + strings.Repeat("x", 300), http.StatusBadRequest, "at most 256"},
		{"GET", "/index.html", http.StatusNotFound, ""},
		{"POST", "/overview.json", http.StatusMethodNotAllowed, ""},
	} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+n.HTTPAddr()+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(got.Body)
		_ = got.Body.Close()
		if err != nil || got.StatusCode != c.status || !strings.Contains(string(body), c.has) {
			t.Errorf("%s %.30s: got %s, %v: %.300s", c.method, c.path, got.Status, err, body)
		}
	}
}
