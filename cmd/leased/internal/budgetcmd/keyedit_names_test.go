package budgetcmd

import (
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/test/testcluster"
)

func TestABlockedNetworkIsNoAccount(t *testing.T) {
	for _, used := range [][]string{nil, {"2001:db8:1::/64"}} {
		inCallerCluster(t, used, func(t *testing.T, c *testcluster.Cluster) {
			expect(t, cli.ExitOK, "", "key block api 2001:db8::/32 2001:db9::/48", "")
			expect(t, cli.ExitOK, "", "key set api 2001:dba::/40 --limit calls=5", "")
			wantLine(t, "key block api 3fff::1", `key "3fff::1": no settings -> blocked\n`)
			expect(t, cli.ExitOK, "", "key clear api 2001:dba::/40", "")
			expect(t, cli.ExitOK, "", "key unblock api 2001:db9::1", `stays blocked.*2001:db9::/48`)
			wantBlocked(t, c, "api", "2001:db8::/32", "2001:db9::/48", "3fff::1")
		})
	}
}

func TestANetworkEditKeepsTheBlocksOfOtherAccounts(t *testing.T) {
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key block api 2001:db8:0:5::1", "")
		expect(t, cli.ExitOK, "", "key block api 2001:db8::/48 --for 1h", "")
		expect(t, cli.ExitOK, "", "key get api 2001:db8:0:5::1 --exact", `::1": blocked\n`)
		wantLine(t, "key unblock api 2001:db8::/48", `key "2001:db8::/48": [^\n]*no settings\n`)
		wantBlocked(t, c, "api", "2001:db8:0:5::1")
	})
}

func TestUnblockingAnAddressKeepsOtherBlocks(t *testing.T) {
	inCallerCluster(t, []string{"2001:db8::9/128"}, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key block api 2001:db8::1 2001:db8::2", "")
		wantLine(t, "key unblock api 2001:db8::2", `key "2001:db8::2": blocked -> no settings\n`)
		expect(t, cli.ExitOK, "", "key block api 2001:db8::/64", "")
		expect(t, cli.ExitOK, "", "key unblock api 2001:db8::3", `stays blocked.*2001:db8::/64`)
		wantBlocked(t, c, "api", "2001:db8::/64", "2001:db8::1")
	})
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key block api 2001:db8::1 2001:db8::2", "")
		expect(t, cli.ExitOK, "", "key unblock api 2001:db8::2", `stays blocked.*2001:db8::1`)
		wantBlocked(t, c, "api", "2001:db8::1")
		wantLine(t, "key unblock api 2001:db8::/64", `key "2001:db8::1": blocked -> no settings\n`)
	})
}

// An edit of an account removed only the settings in effect, which revealed the next address's.
func TestOneEditRemovesTheSettingsOfAllAddressesOfAnAccount(t *testing.T) {
	for _, command := range []string{"unblock", "clear"} {
		inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
			expect(t, cli.ExitOK, "", "key block api 2001:db8::1 2001:db8::2 2001:DB8:0:0::3 "+
				"2001:db8:0:1::1", "")
			expect(t, cli.ExitOK, "", "key "+command+" api 2001:db8::/64 --dry-run", `::2": blocked ->`)
			if r := expect(t, cli.ExitOK, "", "key "+command+" api 2001:db8::/64", ""); r.Err != "" {
				t.Errorf("%s: got the warning %q", command, r.Err)
			}
			wantBlocked(t, c, "api", "2001:db8:0:1::1")
		})
	}
}

func TestEditsOfAddressesThatShareAnAccount(t *testing.T) {
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "budgets: [{name: web, keyed: true, plans: {free: [], pro: []}, "+
			"limits: [{metric: calls, amount: 10, per: 1d}]}]", "budget apply -f -", "")
		wantLine(t, "key set web 2001:db8::1 --plan free", ".*")
		expect(t, cli.ExitOK, "", "key set web 2001:db8::2 --plan pro",
			`account "2001:db8::/64" has plan free.*2001:db8::1`)
		expect(t, cli.ExitOK, "", "key clear web 2001:db8::2", `has plan free`)
		wantLine(t, "key set web 2001:db8::/64 --limit calls=5 --for 1h", ".*")
		wantLine(t, "key clear web 2001:db8::/64",
			`key "2001:db8::/64": .* -> no settings\nkey "2001:db8::1": plan free -> no settings\n`)
		wantBlocked(t, c, "web")
	})
}

func TestOnlyThePrefixOfAnAlternativeIsHidden(t *testing.T) {
	inCallerCluster(t, []string{"acme", "ac%2:me"}, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "reserve team --cost calls=2 --label org=a --label team=%2:red", "")
		for _, command := range []string{"usage", "key list"} {
			expect(t, cli.ExitOK, "", command+" api", `ac%2:me .* 3\b`)
			expect(t, cli.ExitOK, "", command+" team", `a/red .* 2\b`)
		}
	})
}
