//go:build nightly

package page

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/overview"
)

// TestPageOfSpend checks that money is shown in dollars, and that label values stay text.
func TestPageOfSpend(t *testing.T) {
	template, err := budget.ParseTemplate("{team}/{model}")
	if err != nil {
		t.Fatal(err)
	}
	monthly := overview.Name("spend", budget.Limit{Metric: overview.MoneyMetric, Align: "month"})
	refilled := overview.Name("burst", budget.Limit{Metric: overview.MoneyMetric,
		Kind: budget.KindBucket, Amount: 2_500_000, Per: time.Hour})
	d := fleet(0, "")
	d.Limits = []overview.Limit{{LimitName: refilled, Amount: 9e6},
		{LimitName: monthly, Keyed: true, Key: "search", Amount: 5000e6, Used: 1_234_560_000}}
	d.Spend = []overview.Spend{{Budget: "model-spend", Month: "2026-03", Microdollars: 1_320_560_420,
		Estimated: 2_250_000,
		Breakdowns: overview.BreakDown(template, map[string]overview.SpendSum{
			"search/gpt-4o":             {Used: 1200e6},
			"search/claude-sonnet-4-5":  {Used: 34_560_000},
			"support/claude-sonnet-4-5": {Used: 86e6},
			"<img src=x>/gpt-4o":        {Used: 420},
		})}}
	b := openBrowser(t)
	url := serveTo(t, func(Viewer, string) ([]byte, error) { return json.Marshal(d) })
	for width, scheme := range map[int]string{375: "dark", 1280: "light"} {
		b.open(url, width, scheme)
		b.until(`document.querySelectorAll(".breakdowns li").length === 9`)
		b.picture(fmt.Sprint("spend ", width))
		text := b.eval("document.body.innerText")
		for _, want := range []string{"$1,320.56", "$120.56", "$0.00042", "<img src=x>",
			"$1,234.56 of $5,000.00", "dollars in a burst (refills at $2.50 per hour)",
			"($2.25 estimated)"} {
			if !strings.Contains(text, want) {
				t.Errorf("the page lacks %q:\n%s", want, text)
			}
		}
		if wide := b.eval("document.documentElement.scrollWidth"); wide != fmt.Sprint(width) {
			t.Errorf("the page is %s wide, want %d", wide, width)
		}
	}
	if len(b.said) > 0 {
		t.Errorf("the console has %s", b.said)
	}
}
