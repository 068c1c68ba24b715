//go:build nightly

package page

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/overview"
)

// TestPageOfRegionalLimiters checks the rows of regional limiters, and that their names stay text.
func TestPageOfRegionalLimiters(t *testing.T) {
	name := overview.LimitName{Budget: "api", Metric: "calls", Text: "calls in any second"}
	parts := []overview.Parts{{LimitName: name, Amount: 20, Of: 100}}
	d := fleet(0, "")
	d.Limits = []overview.Limit{{LimitName: name, Amount: 100, Used: 55, Left: 45, Parts: 40}}
	d.Regional = []overview.Regional{
		{Session: 1, Budget: "api", Host: "<img src=x>", AutonomyMS: 119_900, HeardAgoMS: 31_000,
			Stale: true, Parts: parts},
		{Session: 2, Budget: "api", Host: "eu-1", AutonomyMS: 9000, UpperBound: true, Parts: parts},
		{Session: 3, Budget: "daily", Host: "eu-1", Parts: []overview.Parts{}},
	}
	b := openBrowser(t)
	url := serveTo(t, func(Viewer, string) ([]byte, error) { return json.Marshal(d) })
	for width, scheme := range map[int]string{375: "dark", 1280: "light"} {
		b.open(url, width, scheme)
		b.until(`document.querySelectorAll("#regional li").length === 3`)
		b.picture(fmt.Sprint("regional ", width))
		text := b.eval("document.body.innerText")
		for _, want := range []string{"<img src=x>", "autonomy 1 min 59 s", "autonomy at most 9 s",
			"disconnected, last heard 31 s ago", "20 of 100 calls in any second", "40 in regional shares"} {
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
