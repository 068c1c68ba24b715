package budgetcmd

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/fakenode"
)

const (
	unambiguousBudget = `budgets:
- name: b
  keyed: true
  plans: {pro: []}
  limits:
  - {metric: calls, amount: 9, per: 1m}
  - {metric: m, amount: 10, per: 1d}
`
	ambiguousBudget = unambiguousBudget + "  - {metric: m, amount: 20, align: day}\n"
	ambiguityText   = ".*differ only in align or zone.*"
)

// withAmbiguousOverride runs a test on a cluster where key ann has an ambiguous block, which only a
// log of cluster version 7 can have left.
func withAmbiguousOverride(t *testing.T, test func(*testing.T)) {
	put := func(file string) fsm.Command {
		budgets, err := budgetfile.Parse([]byte(file))
		if err != nil {
			t.Fatal(err)
		}
		return fsm.Command{PutBudget: &fsm.PutBudget{Budget: budgets[0].Canonical()}}
	}
	synctest.Test(t, func(t *testing.T) {
		state, id := fsm.New(nil), strings.Repeat("a", fsm.ClusterIDLen)
		state.Apply(1, 1, fsm.Entry{Open: true})
		state.Apply(2, 1, fsm.Entry{Epoch: state.Epoch(), Stamp: state.T(), Commands: []fsm.Command{
			{Upgrade: &fsm.Upgrade{Version: 7, Cluster: id}},
			{Calendar: &fsm.SetCalendar{Leap: time.Duration(budget.CalendarOf(time.Now()))}},
			put(unambiguousBudget),
			{SetLimit: &fsm.SetLimit{Budget: "b", Key: "ann", Metric: "m", Block: true}},
			put(ambiguousBudget),
			{Upgrade: &fsm.Upgrade{Version: fsm.LatestVersion, Cluster: id}},
		}})
		dial, stop, err := fakenode.Serve(state)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stop)
		clitest.ConnectTo(t, []string{fakenode.Address}, client.WithDialOptions(dial))
		test(t)
	})
}

func mustApply(t *testing.T, file string) {
	t.Helper()
	expect(t, cli.ExitOK, file, "budget apply -f -", ".*")
}

func TestKeyEditsKeepAmbiguousOverrides(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		wantLine(t, "key set b ann --limit calls=3 --plan pro", ".*")
		wantLine(t, "key set b ann --limit calls=4 --dry-run", ".*")
		wantLine(t, "key get b ann", `key "ann": plan pro, calls/1m=3, m=0 .*blocked +1d +override .*`)
		wantLine(t, "key clear b ann --limit calls", ".*")
		edit := strings.Replace(ambiguousBudget, "amount: 9", "amount: 8", 1) +
			"  keys: {ann: {limits: [{metric: calls, amount: 2}]}}\n"
		mustApply(t, edit)
		wantLine(t, "key get b ann", `key "ann": plan pro, calls/1m=2, m=0 .*blocked +1d +override .*`)
	})
}

func TestExportsOmitAmbiguousOverrides(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		wantLine(t, "key set b bob --limit calls=3", ".*")
		for export, load := range map[string]string{
			"budget export": "budget apply -f -", "key export b": "key import b -",
		} {
			r := expect(t, cli.ExitOK, "", export, `.*not exported: m/1d=0 for key "ann".*`)
			if !strings.Contains(r.Out, "bob") {
				t.Errorf("%s: got %q, want the key bob", export, r.Out)
			}
			expect(t, cli.ExitOK, r.Out, load, ".*")
		}
	})
}

func TestMessagesExplainAmbiguousLimits(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		for _, line := range []string{"key set b ann --limit m=1", "key clear b ann --limit m",
			"budget set-limit b m 1", "budget patch b --plan pro --remove m"} {
			expect(t, cli.ExitUsage, "", line, ambiguityText)
		}
		expect(t, cli.ExitUsage, "", "budget patch b --set m=1", ".*m/1d/window, m/day@UTC.*")
		edit := strings.NewReplacer("1d", "1h", "day", "hour").Replace(ambiguousBudget)
		expect(t, cli.ExitOK, edit, "budget apply -f - --dry-run", ".*lie dormant.*")
	})
}

// The steps are those of docs/reference/older-upgrades.md.
func TestRemoveAmbiguousOverrides(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		wantLine(t, "budget get b", ".*ann.*")
		wantLine(t, "key block b ann", ".*")
		mustApply(t, unambiguousBudget)
		wantLine(t, "key clear b ann --limit m", ".*")
		mustApply(t, ambiguousBudget)
		wantLine(t, "key get b ann", `key "ann": blocked\n.*`)
	})
}

// One file removes the ambiguity and changes another override of the blocked key.
func TestApplyKeepsFormerlyAmbiguousBlock(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		mustApply(t, unambiguousBudget+"  keys: {ann: {limits: [{metric: calls, amount: 2}]}}\n")
		wantLine(t, "key get b ann", `key "ann": calls/1m=2, m/1d=0 .*`)
	})
}

// One file removes the limit that has the ambiguous block, and sets the key's overrides.
func TestApplyEndsAmbiguousBlockWithItsLimit(t *testing.T) {
	aligned := strings.Replace(ambiguousBudget, "  - {metric: m, amount: 10, per: 1d}\n", "", 1)
	for override, want := range map[string]string{
		"{metric: m, amount: 0}":     `key "ann": m/day=0 .*`,
		"{metric: calls, amount: 2}": `key "ann": calls/1m=2\n.*`,
	} {
		withAmbiguousOverride(t, func(t *testing.T) {
			mustApply(t, aligned+"  keys: {ann: {limits: ["+override+"]}}\n")
			wantLine(t, "key get b ann", want)
		})
	}
}
