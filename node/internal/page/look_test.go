//go:build nightly

package page

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/overview"
)

// hostile is a name that would run if anything took it for HTML.
const hostile = `</script><img src=x onerror=alert(1)>'"&`

// fleet is the document of a cluster with n budgets and as many holders.
func fleet(n int, find string) *overview.Document {
	d := &overview.Document{Node: "n1", Version: "v1", State: "leader", Leader: "n1", Term: 4,
		Members: []overview.Member{{ID: "n1", Role: "leader", Alive: true},
			{ID: "n2", Role: "voter", Alive: true}, {ID: "n3", Role: "voter", Alive: n < 1000}},
		Leaders: []overview.Leadership{{BeganAgoMS: 900_000}, {Leader: "n2", Term: 3,
			BeganAgoMS: 899_000}, {Term: 3, BeganAgoMS: 120_400}, {Leader: "n1", Term: 4,
			BeganAgoMS: 120_000}},
		Find: find, Total: overview.Total{Budgets: n, Sessions: n}}
	d.Judge()
	limits := overview.NewTop(overview.MaxLimits, overview.ByUse)
	holders := overview.NewTop(overview.MaxHolders, overview.ByHolding)
	kinds := []budget.Limit{{Metric: "tokens", Kind: budget.KindWindow, Amount: 300_000, Per: 60e9},
		{Metric: "requests", Kind: budget.KindBucket, Amount: 100, Burst: 500, Per: 1e9},
		{Metric: "connections", Kind: budget.KindSlots, Amount: 40, Per: 30e9}}
	names := []string{"llm", "partner-api", "database", hostile}
	for i := range n {
		name := fmt.Sprintf("%s-%d", names[i%len(names)], i/len(names))
		if i < len(names)-1 {
			name = names[i]
		}
		if !overview.Search(find).In(name) {
			continue
		}
		in := kinds[i%len(kinds)]
		used := in.Bound() * budget.Credits(n-i) / budget.Credits(n)
		l := overview.Limit{LimitName: overview.Name(name, in)}
		l.Set(in, used, in.Bound()-used, 21e9)
		limits.Add(l)
		holders.Add(overview.Holder{Session: uint64(i + 1), Budget: name, AskedAgoMS: 2300,
			Client: "web", Program: "shop", Host: fmt.Sprint("web-", i+1),
			Holdings: []overview.Holding{{LimitName: l.LimitName, Amount: int64(used / 3),
				Of: int64(in.Bound())}}})
	}
	d.Limits, d.Total.Limits = limits.Items()
	d.Holders, d.Total.Holders = holders.Items()
	d.Denials = []overview.Denial{{LimitName: overview.Name("llm", kinds[0]), Reason: "used_up",
		Count: 1204, LastAgoMS: 1500}}
	d.Total.Denials = 1
	return d
}

// serve serves the page of a fleet of n.
func serve(t *testing.T, n int) string {
	return serveTo(t, func(_ Viewer, find string) ([]byte, error) {
		return json.Marshal(fleet(n, find))
	})
}

func serveTo(t *testing.T, document func(Viewer, string) ([]byte, error)) string {
	mux := http.NewServeMux()
	Site{Document: document}.Add(mux)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// TestPage looks at the page as people do: on a phone and wide, light and dark, with few budgets
// and with a thousand, and by keyboard.
func TestPage(t *testing.T) {
	b := openBrowser(t)
	for _, n := range []int{3, 1000} {
		url := serve(t, n)
		for _, width := range []int{375, 1280} {
			for _, scheme := range []string{"light", "dark"} {
				b.open(url, width, scheme)
				name := fmt.Sprintf("%d budgets %d %s", n, width, scheme)
				b.picture(name)
				if wide := b.eval("document.documentElement.scrollWidth"); wide != fmt.Sprint(width) {
					t.Errorf("%s: the page is %s wide", name, wide)
				}
			}
		}
	}
	// The page of a thousand: all rows at hand, and then one that is not.
	b.eval(`document.querySelector("#limits-more button").click()`)
	if rows := b.eval(`document.getElementById("limits").children.length`); rows != "100" {
		t.Errorf("%s rows after 'show more'", rows)
	}
	b.key("/", "/")
	for _, c := range "database-240" {
		b.key(string(c), string(c))
	}
	b.until(`document.querySelectorAll("#limits > li").length === 1 &&
		document.getElementById("limits").innerText.includes("database-240")`)
	for _, button := range []string{"secret", "pause"} {
		b.key("Tab", "")
		if on := b.eval("document.activeElement.id"); on != button {
			t.Errorf("Tab leads to %q, want %q", on, button)
		}
	}
	b.key("Escape", "")
	b.until(`document.querySelectorAll("#limits > li").length === 100`)
	text := b.eval(`document.getElementById("limits").innerText`)
	if !strings.Contains(text, hostile) || b.eval(`document.querySelectorAll("img").length`) != "0" {
		t.Error("a name is not shown as the text that it is")
	}
	if len(b.said) > 0 {
		t.Errorf("the console says %s", b.said)
	}
}

// TestPageOfSome looks at the page as those do who may not see all: as nobody, where everybody may
// see something or nothing, and signed in.
func TestPageOfSome(t *testing.T) {
	b := openBrowser(t)
	open := false // everybody may see something
	url := serveTo(t, func(by Viewer, find string) ([]byte, error) {
		d := fleet(1, find)
		switch {
		case by.Token == "good":
			return json.Marshal(withLists(d.ForSome("web"), fleet(4, find)))
		case by.Token != "":
			return nil, &Refusal{http.StatusUnauthorized, "the token is not known: it was replaced"}
		case !open:
			return nil, &Refusal{http.StatusUnauthorized, "a client without certificate or token may not " +
				"see any budget"}
		}
		return json.Marshal(withLists(d.ForSome(""), d))
	})
	look := func(name, at, until string) {
		for _, width := range []int{375, 1280} {
			for _, scheme := range []string{"light", "dark"} {
				b.show(at, width, scheme)
				b.until(until)
				b.picture(fmt.Sprintf("%s %d %s", name, width, scheme))
				if wide := b.eval("document.documentElement.scrollWidth"); wide != fmt.Sprint(width) {
					t.Errorf("%s: the page is %s wide", name, wide)
				}
			}
		}
	}
	look("nobody", url, `document.getElementById("sign-in")?.hidden === false &&
		document.body.innerText.includes("A client without certificate or token may not see")`)
	open, b.said = true, nil // the browser notes each refusal
	look("everybody", url, `document.getElementById("sign-in")?.hidden === false &&
		document.body.innerText.includes("what any client has permission to read")`)
	// A browser answers the node's question with what the address has.
	signIn := strings.Replace(url, "://", "://anybody:good@", 1) + "/sign-in"
	look("web", signIn, `document.getElementById("sign-in")?.hidden &&
		document.body.innerText.includes("what client web has permission to read")`)
	b.open(url, 1280, "light")
	text := b.eval("document.body.innerText")
	if !strings.Contains(text, "what client web has permission to read") {
		t.Errorf("the browser is not known any more: %s", text)
	}
	if len(b.said) > 0 {
		t.Errorf("the console says %s", b.said)
	}
}

// withLists returns d with what is listed and counted in another document.
func withLists(d, of *overview.Document) *overview.Document {
	d.Limits, d.Holders, d.Denials, d.Total = of.Limits, of.Holders, of.Denials, of.Total
	return d
}
