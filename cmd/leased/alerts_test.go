package main

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

// TestDashboardIsOfOurSeries: each series in the dashboard and the alerts is one that a node has.
func TestDashboardIsOfOurSeries(t *testing.T) {
	page := clitest.ReadFiles(t, "../../docs/reference/metrics.md")
	for _, file := range []string{"alerts.yaml", "dashboard.json"} {
		text := clitest.ReadFiles(t, filepath.Join("../../deploy/prometheus", file))
		if filepath.Ext(file) == ".json" && !json.Valid(text) {
			t.Errorf("%s is no JSON", file)
		}
		found := regexp.MustCompile(`leased_([a-z_]+?)(_bucket)?\b`).FindAllSubmatch(text, -1)
		if len(found) < 10 {
			t.Fatalf("%s: %d series", file, len(found))
		}
		for _, series := range found {
			if !bytes.Contains(page, []byte("| `leased_"+string(series[1])+"` |")) {
				t.Errorf("%s: docs/reference/metrics.md lacks leased_%s", file, series[1])
			}
		}
	}
}

// dashboard has the panels of the dashboard, but for the headings between them.
func dashboard(t *testing.T) (panels []panel) {
	text := clitest.ReadFiles(t, "../../deploy/prometheus/dashboard.json")
	var board struct{ Panels []panel }
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(board.Panels, func(p panel) bool { return p.Type == "row" })
}

type panel struct {
	Title, Type string
	Targets     []struct{ Expr string }
}

// TestDashboardShowsOneCluster: the panels showed the sums and the largest values of all clusters
// that a Prometheus scrapes. Each series is of the one that is chosen, or of a program that says
// nothing of clusters.
func TestDashboardShowsOneCluster(t *testing.T) {
	series := regexp.MustCompile(`\b(?:leased_[a-z_]+|process_[a-z_]+|up|ALERTS)\b` +
		`(\{cluster="\$cluster"[,}]|\{cluster=~"\$cluster\|",)?`)
	for _, panel := range dashboard(t) {
		for _, target := range panel.Targets {
			found := series.FindAllStringSubmatch(target.Expr, -1)
			if len(found) == 0 {
				t.Errorf("%s has no series: %s", panel.Title, target.Expr)
			}
			for _, of := range found {
				if of[1] == "" {
					t.Errorf("%s: %s is of all clusters", panel.Title, of[0])
				}
			}
		}
	}
}

// TestDashboardIsReadable: with a thousand budgets a panel had thousands of lines, and rates over a
// minute had none where Prometheus scrapes once a minute.
func TestDashboardIsReadable(t *testing.T) {
	byBudget := regexp.MustCompile(`^\(?(?:sum|max) by \([^)]*\bbudget\b`)
	for _, panel := range dashboard(t) {
		for _, target := range panel.Targets {
			if byBudget.MatchString(target.Expr) && !strings.Contains(target.Expr, "topk(10, ") {
				t.Errorf("%s has a line for each budget: %s", panel.Title, target.Expr)
			}
			if panel.Type == "timeseries" && regexp.MustCompile(`\[\d`).MatchString(target.Expr) {
				t.Errorf("%s does not use $__rate_interval: %s", panel.Title, target.Expr)
			}
		}
	}
}
