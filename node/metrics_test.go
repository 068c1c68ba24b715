package node

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node/internal/metrics"
)

// TestMetrics: what a node tells Prometheus has the form that is usual there, says what was decided
// and how much of a budget is used, and leaves out budgets with keys.
func TestMetrics(t *testing.T) {
	n := startSingle(t, serveHTTP)
	requests := []budget.Limit{{Metric: "requests", Amount: 500, Per: time.Minute}}
	for _, c := range []fsm.Command{
		{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "llm", Limits: requests}}},
		{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "users", Keyed: true,
			Limits: requests}}},
		{DeleteBudget: &fsm.DeleteBudget{Name: "none"}},
	} {
		propose(t, n, c)
	}
	got, err := http.Get("http://" + n.HTTPAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil || got.StatusCode != http.StatusOK {
		t.Fatalf("got %s, %v", got.Status, err)
	}
	problems, err := promlint.New(bytes.NewReader(text)).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("promlint: %v, %v", problems, err)
	}
	for _, want := range []string{
		`leased_leader 1`, `leased_voters_alive 1`, `leased_ready 1`,
		`leased_commands_total{command="put_budget",outcome="done"} 2`,
		`leased_commands_total{command="delete_budget",outcome="unknown_budget"} 1`,
		`leased_limit_amount{budget="llm",kind="window",metric="requests",per="1m"} 500`,
		`leased_limit_used{budget="llm",kind="window",metric="requests",per="1m"} 0`,
		`leased_commit_duration_seconds_count [1-9]\d*`,
		`leased_queue_duration_seconds_count [1-9]\d*`,
		`leased_disk_write_duration_seconds_count [1-9]\d*`,
	} {
		if !regexp.MustCompile(`(?m)^` + want + `$`).Match(text) {
			t.Errorf("no line %s", want)
		}
	}
	if strings.Contains(string(text), `leased_limit_used{budget="users"`) {
		t.Error("a budget with keys has no use of its own")
	}
}

// TestFullTablesAreCounted: who watches refusals sees that a program has taken what others need.
func TestFullTablesAreCounted(t *testing.T) {
	m := metrics.New(nil)
	m.Decided(make([]fsm.Command, 3), []fsm.Result{{Code: fsm.CodeDone},
		{Code: fsm.CodeFull, Detail: "accounts: this client has about 4000000"},
		{Code: fsm.CodeFull, Detail: "budgets: 10000 is the most"}})
	want := map[string]uint64{"accounts": 1, "reservations": 0, "sessions": 0}
	if got := m.Full(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
