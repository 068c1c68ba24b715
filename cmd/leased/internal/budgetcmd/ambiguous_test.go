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
	"github.com/leased-io/leased/test/testcluster"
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
)

// withAmbiguousOverride runs a test on a cluster where key ann has a block on one of two daily
// limits, which a log of cluster version 7 has left.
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
		wantLine(t, "key get b ann", `key "ann": plan pro, calls/1m=3, m/1d=0 .*blocked +1d +override .*`)
		wantLine(t, "key clear b ann --limit calls", ".*")
		edit := strings.Replace(ambiguousBudget, "amount: 9", "amount: 8", 1) +
			"  keys: {ann: {limits: [{metric: calls, amount: 2}]}}\n"
		mustApply(t, edit)
		wantLine(t, "key get b ann", `key "ann": plan pro, calls/1m=2, m/1d=0 .*blocked +1d +override .*`)
	})
}

func TestExportsKeepAmbiguousOverrides(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		wantLine(t, "key set b ann --limit m/day=3", ".*")
		for export, load := range map[string]string{
			"budget export": "budget apply -f - --prune --yes", "key export b": "key import b -",
		} {
			r := expect(t, cli.ExitOK, "", export, ".*")
			wantLine(t, "key clear b ann --limit m/1d --limit m/day", ".*")
			expect(t, cli.ExitOK, r.Out, load, ".*")
			wantLine(t, "key get b ann", `key "ann": m/1d=0 .*, m/day@UTC=3\n.*`)
		}
	})
}

func TestAmbiguousNameListsTheExactOnes(t *testing.T) {
	withAmbiguousOverride(t, func(t *testing.T) {
		for _, line := range []string{"key set b ann --limit m=1", "key clear b ann --limit m",
			"budget patch b --plan pro --remove m", "budget patch b --set m=1"} {
			expect(t, cli.ExitUsage, "", line, ".*m/1d/window, m/day@UTC/window.*")
		}
		expect(t, cli.ExitUsage, "", "budget set-limit b m 1", ".*add the zone of one.*")
		expect(t, cli.ExitUsage, ambiguousBudget+"  keys: {ann: {limits: [{metric: m, amount: 2}]}}\n",
			"budget apply -f -", `.*add "align: day, zone: UTC" or "per: 1d".*`)
		edit := strings.NewReplacer("1d", "1h", "day", "hour").Replace(ambiguousBudget)
		expect(t, cli.ExitOK, edit, "budget apply -f - --dry-run", ".*lie dormant.*")
	})
}

// Plans and overrides stay with their limit when limits of another alignment come and go.
func TestSettingsFollowTheirAlignment(t *testing.T) {
	const tokyo = "  - {metric: m, amount: 30, align: day, zone: Asia/Tokyo}\n"
	file := strings.Replace(ambiguousBudget, "pro: []", "pro: [{metric: m, per: 1d, amount: 11}, "+
		"{metric: m, align: day, zone: UTC, amount: 21}]", 1) + tokyo
	const keys = "  keys: {ann: {plan: pro}, bob: {limits: [{metric: m, per: 1d, amount: 12}, " +
		"{metric: m, align: day, zone: Asia/Tokyo, amount: 32}]}}\n"
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		want := func(key, amounts string) {
			t.Helper()
			wantLine(t, "key list b -o csv --key "+key, amounts)
		}
		mustApply(t, file+keys)
		expect(t, cli.ExitOK, file+keys, "budget apply -f -", ".*unchanged.*")
		exported := expect(t, cli.ExitOK, "", "budget export", ".*").Out
		expect(t, cli.ExitOK, exported, "budget apply -f -", ".*unchanged.*")
		want("ann", ".*m/1d/window,11,.*Tokyo/window,30,.*UTC/window,21,.*")
		want("bob", ".*m/1d/window,12,.*Tokyo/window,32,.*UTC/window,20,.*")

		wantLine(t, "budget patch b --remove m/day@Asia/Tokyo --remove m/day@UTC --yes", ".*")
		want("ann", ".*m/1d/window,11,.*")
		wantLine(t, "key get b bob", `key "bob": m/1d=12\ndormant: m/day=32\n.*`)
		wantLine(t, "budget patch b --add m/day@Asia/Tokyo=30", ".*")
		want("ann", ".*m/1d/window,11,.*Tokyo/window,30,.*")
		want("bob", ".*m/1d/window,12,.*Tokyo/window,32,.*")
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
