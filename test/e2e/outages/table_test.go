package outages

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the table of docs/operations/outages.md")

// policies are the columns of the table, as fields of a budget file.
var policies = [...]struct{ name, title, field string }{
	{"closed", "fail closed", "degraded: closed"},
	{"open", "fail open", "degraded: open"},
	{"share", "share", "degraded: {share: 2}"},
	{"shadow", "shadow", "mode: shadow"},
}

// outcome is what happens to a series of requests for one key.
type outcome string

const (
	enforced    outcome = "enforced"
	admitted    outcome = "admitted"
	shared      outcome = "share, then unavailable"
	unavailable outcome = "unavailable"
	overloaded  outcome = "overloaded"
	denied      outcome = "denied"
	waits       outcome = "keeps waiting"
)

// scope selects the front ends of a row.
type scope string

const (
	everyFrontEnd scope = "all"
	agentCallers  scope = "agent, libraries"
	libraries     scope = "libraries"
	waiters       scope = "Go client, HTTP API, libraries"
	configured    scope = "Go client, middleware, agent with `-f`, gateway, libraries"
	unconfigured  scope = "Go client, middleware, agent, libraries"
)

// The keys of a row. The front end has seen a denial for the last two before the fault.
const (
	newKey       = "new"
	exhaustedKey = "exhausted"
	blockedKey   = "blocked"
)

type outcomes [len(policies)]outcome

// row is the outcome of a fault for some keys, under each policy.
type row struct {
	fault, title string
	scope        scope
	keys         []string
	want         outcomes
}

var (
	unseen, rejected = []string{newKey}, []string{exhaustedKey, blockedKey}

	byPolicy    = outcomes{unavailable, admitted, shared, admitted}
	stillDenied = outcomes{denied, denied, denied, admitted}
	stillWaits  = outcomes{waits, waits, waits, admitted}
)

var table = []row{
	{"cluster slow", "the cluster is slow", everyFrontEnd, unseen,
		outcomes{enforced, enforced, enforced, admitted}},
	{"cluster restarting", "the cluster restarts during a wait", waiters, nil, stillWaits},
	{"cluster down", "the cluster is down", everyFrontEnd, unseen, byPolicy},
	{"cluster down", "… and the key was denied", everyFrontEnd, rejected, stillDenied},
	{"cluster hung", "the cluster hangs", everyFrontEnd, unseen, byPolicy},
	{"cluster hung", "… and the key was denied", everyFrontEnd, rejected, stillDenied},
	{"cold start", "cold start while the cluster is down", configured, unseen, byPolicy},
	{"blind start", "… without the budget's definition", unconfigured, unseen,
		outcomes{unavailable, unavailable, unavailable, unavailable}},
	{"agent overloaded", "the agent is overloaded", agentCallers, unseen,
		outcomes{overloaded, overloaded, overloaded, admitted}},
	{"agent overloaded", "… and the key was denied", agentCallers, rejected, stillDenied},
	{"agent restarting", "the agent restarts during a wait", libraries, nil, stillWaits},
	{"agent down", "the agent is down", libraries, unseen, byPolicy},
	{"agent down", "… and the key was denied", libraries, rejected, stillDenied},
	{"agent hung", "the agent hangs", libraries, unseen, byPolicy},
	{"agent hung", "… and the key was denied", libraries, rejected, stillDenied},
	{"library cold start", "cold start while the agent is down", libraries, unseen, byPolicy},
}

func markdown() string {
	var b strings.Builder
	b.WriteString("| scenario | front ends |")
	for _, p := range policies {
		fmt.Fprintf(&b, " %s |", p.title)
	}
	b.WriteString("\n|" + strings.Repeat(" --- |", 2+len(policies)))
	for _, r := range table {
		fmt.Fprintf(&b, "\n| %s | %s |", r.title, r.scope)
		for _, o := range r.want {
			fmt.Fprintf(&b, " %s |", o)
		}
	}
	return b.String()
}

func TestManualShowsTheTable(t *testing.T) {
	const page, start = "../../../docs/operations/outages.md", "| scenario |"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), start)
	shown, after, _ := strings.Cut(start+rest, "\n\n")
	switch {
	case !found:
		t.Fatalf("%s has no table that starts with %q", page, start)
	case *rewrite:
		if err := os.WriteFile(page, []byte(before+markdown()+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case shown != markdown():
		t.Errorf("%s is stale; run make docs. The table should be:\n%s", page, markdown())
	}
}
