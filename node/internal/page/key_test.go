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

// customer is the document of a search for a key that has exhausted a daily limit.
func customer(key string) *overview.Document {
	now := time.Date(2026, 3, 17, 14, 20, 0, 0, time.UTC)
	name := func(of string, per time.Duration) overview.LimitName {
		return overview.Name(of, budget.Limit{Metric: "calls", Kind: budget.KindWindow, Per: per})
	}
	const day, resetsMS = 24 * time.Hour, 34_800_000
	daily := name("tenants", day)
	k := overview.Key{Budget: "tenants", Key: key, Known: true, Plan: "pro",
		Limits: []overview.KeyLimit{
			{LimitName: daily, Key: key, Amount: 5000, Spent: 4880, Leased: 120, Setting: "plan pro",
				Reason: "used_up", ClearsInMS: resetsMS},
			{LimitName: name("tenants", time.Minute), Key: key, Amount: 200, Spent: 30, Leased: 40,
				Left: 130, Setting: "override for another 3 h"},
			{LimitName: name("api", time.Minute), Amount: 9000, Spent: 2100, Leased: 900, Left: 6000}},
		Changes: []overview.Change{
			{WallMS: now.Add(-time.Hour).UnixMilli(), Client: "support",
				Text: "key.set tenants (calls/1m: (none) -> 200 for 4h)"},
			{WallMS: now.Add(-9 * day).UnixMilli(), Client: "billing",
				Text: "key.set tenants (plan: free -> pro)"}}}
	hours := overview.Series{Metric: "calls", By: "hour",
		StartMS: now.Truncate(time.Hour).Add(-47 * time.Hour).UnixMilli()}
	for i := range int64(overview.MaxHours) {
		hours.Used = append(hours.Used, i*7%24*6+max(0, i-42)*260)
	}
	days := overview.Series{Metric: "calls", By: "day",
		StartMS: now.Truncate(day).Add(-30 * day).UnixMilli()}
	for i := range int64(overview.MaxDays) {
		days.Used = append(days.Used, i%7*120+i*40+i/30*3560)
	}
	k.Usage = []overview.Series{hours, days}
	k.Explain()
	d := fleet(0, key)
	d.Keys, d.Total = []overview.Key{k}, overview.Total{Budgets: 2, Sessions: 14}
	d.Limits = []overview.Limit{{LimitName: daily, Keyed: true, Key: key, Amount: 5000, Used: 5000,
		Window: &overview.Window{EndsInMS: resetsMS, Passed: 60}}}
	d.Holders = []overview.Holder{{Session: 14, Budget: "tenants", Key: key, Labels: key,
		Client: "web", Program: "shop", Host: "web-7f9c4", AskedAgoMS: 2300,
		Holdings: []overview.Holding{{LimitName: daily, Amount: 120, Of: 5000}}}}
	d.Denials[0].LimitName = daily
	return d
}

// TestPageOfKey looks at the report on a key, whose name stays text however long it is.
func TestPageOfKey(t *testing.T) {
	b := openBrowser(t)
	url := serveTo(t, func(_ Viewer, find string) ([]byte, error) {
		if find == "acme" {
			return json.Marshal(customer(find))
		}
		d := customer(hostile + strings.Repeat("W", 150))
		if find == "" {
			d.Keys, d.DenialsError = nil, "this node cannot query the leader n2"
			d.Denials = []overview.Denial{}
		}
		return json.Marshal(d)
	})
	look := func(name string, width int) {
		b.picture(fmt.Sprint(name, " ", width))
		if wide := b.eval("document.documentElement.scrollWidth"); wide != fmt.Sprint(width) {
			t.Errorf("%s: the page is %s wide, want %d", name, wide, width)
		}
	}
	for width, scheme := range map[int]string{375: "dark", 1280: "light"} {
		b.open(url+"?find=acme", width, scheme)
		b.until(`document.querySelectorAll(".bars span").length === 48`)
		look("acme", width)
		b.open(url, width, scheme)
		b.until(`document.body.innerText.includes("cannot query the leader n2")`)
		b.eval(`document.querySelector("#limits a.key").click()`)
		b.until(`document.querySelector(".report")`)
		b.eval(`document.querySelector("button[value=day]").click()`)
		b.until(`document.querySelectorAll(".bars span").length === 31`)
		look("long key", width)
		if text := b.eval(`document.querySelector(".report h2").innerText`); !strings.Contains(text,
			hostile) || b.eval(`document.querySelectorAll("img").length`) != "0" {
			t.Errorf("the key is shown as %q", text)
		}
	}
	if len(b.said) > 0 {
		t.Errorf("the console says %s", b.said)
	}
}
