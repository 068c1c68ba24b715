package budgetcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/test/testcluster"
)

const addressRule = "envoy/edge/remote_address/minute:f51a579a164c"

// inCallerCluster runs a test against some keyed budgets, in which keys of "api" have usage.
func inCallerCluster(t *testing.T, used []string, test func(*testing.T, *testcluster.Cluster)) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		const limits = "limits: [{metric: calls, amount: 10, per: 1d}]"
		mustRun(t, fmt.Sprintf(`budgets:
- {name: api, keyed: true, %[1]s}
- {name: "%[2]s", keyed: true, %[1]s}
- {name: org, key: "{org}", %[1]s}
- {name: team, key: "{org}/{team}", parent: org, %[1]s}
`, limits, addressRule), ".*", "budget", "apply", "-f", "-")
		for _, key := range used {
			expect(t, cli.ExitOK, "", "reserve api --cost calls=3 --key "+key, "")
		}
		test(t, c)
	})
}

// wantBlocked checks the keys that are blocked in a budget, and that no other has settings.
func wantBlocked(t *testing.T, c *testcluster.Cluster, name string, want ...string) {
	t.Helper()
	var got []string
	for k, err := range c.Admin().Keys(t.Context(), name) {
		if err != nil || !k.Blocked {
			t.Fatalf("got %+v, %v", k, err)
		}
		got = append(got, k.Key)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("blocked in %s: got %v, want %v", name, got, want)
	}
}

func TestAddressesAsKeys(t *testing.T) {
	used := []string{"%2:192.0.2.1", "%2:2001:db8:7::/60", "%4:ann"}
	inCallerCluster(t, used, func(t *testing.T, c *testcluster.Cluster) {
		wantLine(t, "key block api 203.0.113.9", `key "203.0.113.9": no settings -> blocked\n`)
		wantBlocked(t, c, "api", "203.0.113.9")
		wantLine(t, "key unblock api 203.0.113.9", `.*`)
		wantLine(t, "key block api 2001:DB8::1",
			`key "2001:db8::1": no settings -> blocked\nkey "2001:db8::/60": no settings -> blocked\n`)
		wantBlocked(t, c, "api", "2001:db8::/60", "2001:db8::1")
		expect(t, cli.ExitOK, "", "key unblock api 2001:db8::/64", `stays blocked.*2001:db8::/60`)
		wantLine(t, "key unblock api 2001:db8::1",
			`key "2001:db8::1": blocked -> no settings\nkey "2001:db8::/60": blocked -> no settings\n`)
		wantBlocked(t, c, "api")
		for _, line := range []string{"key get api 192.0.2.1", "budget get api --key 192.0.2.1",
			"usage api --key 192.0.2.1", "usage api --prefix 192.0.", "key list api --prefix 192.0.",
			"key list api --key 192.0.2.1", "key get api ann", "usage api", "key list api"} {
			if r := expect(t, cli.ExitOK, "", line, ` 3\b`); strings.Contains(r.Out+r.Err, "%2:") {
				t.Errorf("%s: got %+v, want names", line, r)
			}
		}
		expect(t, cli.ExitOK, "", "key list api --exact", "%2:192.0.2.1")
		expect(t, cli.ExitOK, "", "key reset api 192.0.2.1", `calls/1d +3 `)
		expect(t, cli.ExitOK, "", "budget set-limit api calls 5 --key 192.0.2.1", "")
		expect(t, cli.ExitOK, "", "key export api", `\n192.0.2.1,`)
	})
}

func TestAResetCoversEveryAccountOfAnAddress(t *testing.T) {
	used := []string{"%2:2001:db8::/64", "%3:2001:db8::/64"}
	inCallerCluster(t, used, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key reset api 2001:db8::/64 --exact", `calls/1d +0 `)
		expect(t, cli.ExitOK, "", "key reset api 2001:db8::1", `calls/1d +3 `)
		for _, key := range used {
			expect(t, cli.ExitOK, "", "key reset api --exact "+key, `calls/1d +0 `)
		}
	})
}

// The block of a network used to be stored, and to match no request.
func TestNetworkBlocks(t *testing.T) {
	inCallerCluster(t, nil, func(t *testing.T, _ *testcluster.Cluster) {
		wantLine(t, "key block api 203.0.113.0/24", `key "203.0.113.0/24": no settings -> blocked\n`)
		expect(t, cli.ExitOK, "", "key get api 203.0.113.9", `: blocked\n.*"203.0.113.0/24"`)
		expect(t, cli.ExitOK, "", "key unblock api 203.0.113.9", `stays blocked.*203.0.113.0/24`)
		expect(t, cli.ExitOK, "", "key set api 10.0.0.0/8 --limit calls=5", "10.0.0.0/8")
		expect(t, cli.ExitOK, "", "key get api 10.1.2.3", `(?s)"10.0.0.0/8".* 5 .*override`)
	})
}

// Earlier releases stored an address's settings under each alternative.
func TestStoredCopiesFollowTheirName(t *testing.T) {
	const file = "budgets: [{name: api, keyed: true, limits: [{metric: calls, amount: 10, per: 1d}]," +
		" keys: {192.0.2.1: {limits: [{metric: calls, amount: 7}]}}}]"
	inCallerCluster(t, nil, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key set api 192.0.2.1 %2:192.0.2.1 --exact --limit calls=4", "")
		for _, c := range []struct{ in, line, want string }{
			{"", "key set api 192.0.2.1 --limit calls=5", "=5"},
			{"key,calls\n192.0.2.1,6\n", "key import api -", "=6"},
			{file, "budget apply -f -", "=7"},
			{"", "key clear api 192.0.2.1", "no settings"},
		} {
			expect(t, cli.ExitOK, c.in, c.line, "")
			expect(t, cli.ExitOK, "", "key get api %2:192.0.2.1", `"192.0.2.1": [^\n]*`+c.want)
			for _, line := range []string{"key export api", "budget export"} {
				if r := expect(t, cli.ExitOK, "", line, ""); strings.Contains(r.Out, "%2:") {
					t.Errorf("%s after %s: got %s", line, c.line, r.Out)
				}
			}
		}
	})
}

func TestSecretsAreNeverSent(t *testing.T) {
	const secret = "sk-0123456789"
	account := accountkey.Secret(secret)
	inCallerCluster(t, []string{"%2:" + account}, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "key,blocked\n"+secret+",yes\n", "key import api - --dry-run",
			"write its hash, ."+account)
		// Without a scheme, only the usage of its hash shows that a key is a secret.
		expect(t, cli.ExitOK, "", "key block api "+secret, "--secret-file.*"+account)
		if k, err := c.Admin().GetKey(t.Context(), "api", secret); err != nil || !k.Empty() {
			t.Errorf("the secret is a key: %+v, %v", k, err)
		}
		interceptCalls(t, c, func(req, _ any, invoke func() error) error {
			if strings.Contains(fmt.Sprint(req), secret) {
				t.Errorf("a request has the secret: %v", req)
			}
			return invoke()
		})
		expect(t, cli.ExitOK, secret+"\r\n", "key get api --secret-file -", account+`": blocked`)
		expect(t, cli.ExitOK, secret, "key unblock api --secret-file -",
			`^key "`+account+`": blocked -> no settings\n$`)
		wantBlocked(t, c, "api")
		r := leased(t, "", "key", "block", "api", "bearer "+secret)
		if !strings.Contains(r.Out, account) || strings.Contains(r.Out+r.Err, secret) {
			t.Errorf("got %+v, want only hashes", r)
		}
		expect(t, cli.ExitUsage, "", "key block api --secret-file -", "one line")
		expect(t, cli.ExitUsage, secret, "key block api ann --secret-file -", "excludes")
		expect(t, cli.ExitUsage, secret, "key block team --secret-file -", "single label")
	})
}

func TestNewKeyOfABudgetOfHashesStandsForItself(t *testing.T) {
	inCallerCluster(t, []string{accountkey.Bearer("a")}, func(t *testing.T, _ *testcluster.Cluster) {
		const line = "key block api sk-0123456789 --dry-run"
		expect(t, cli.ExitOK, "", line, `(?s)may match no request.*key "sk-0123456789": no settings`)
		expect(t, cli.ExitOK, "", "reserve api --cost calls=1 --key ann", "")
		wantLine(t, line, `key "sk-0123456789": no settings -> blocked\ndry run.*`)
	})
}

// These blocks succeeded without a warning, and had no effect.
func TestNamesThatCannotMatchGetAWarning(t *testing.T) {
	const mismatch = "may match no request"
	manyNames := "api"
	for i := range 200 {
		manyNames += fmt.Sprint(" user", i)
	}
	for used, warnings := range map[string]map[string]string{
		"2001:db8::/64": {"api 2001:db8::/48": "", "api 203.0.113.999": "neither",
			"api 203.0.113.9:80": "has a port", "api --secret-file -": mismatch,
			"api 2001:db8:1::/64": "", "api 203.0.113.9": ""},
		"%2:2001:db8::/64": {"api 2001:db8::/48": "", "api ann": "", "api --secret-file -": ""},
		"192.0.2.1": {"api 2001:db8::/48": "", "team 192.0.2.1": "have the form",
			manyNames: "too many names"},
		"192.0.2.1|/login": {"api 192.0.2.1": "combine several", "api 192.0.2.2|/login": ""},
		accountkey.Cookie("a"): {"api sid=a": "--secret-file", "api 192.0.2.1": mismatch,
			"api --secret-file -": ""},
		"ann": {"api --secret-file -": mismatch, "api bob": ""},
	} {
		inCallerCluster(t, []string{used}, func(t *testing.T, _ *testcluster.Cluster) {
			for args, want := range warnings {
				r := expect(t, cli.ExitOK, "t0ken", "key block "+args, "")
				if !strings.Contains(r.Err, want) || want == "" && r.Err != "" {
					t.Errorf("%s with usage of %s: got %q, want %q", args, used, r.Err, want)
				}
			}
			expect(t, cli.ExitUsage, "t0ken", "key block "+addressRule+" --secret-file -", "descriptor")
		})
	}
}

func TestDescriptorsAsKeys(t *testing.T) {
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", "key block envoy/edge remote_address=192.0.2.1", addressRule)
		expect(t, cli.ExitOK, "", "key block "+addressRule+" 192.0.2.2", "warning")
		wantBlocked(t, c, addressRule, "remote_address=192.0.2.1", "remote_address=192.0.2.2")
		expect(t, cli.ExitOK, "", "key get "+addressRule+" ip=192.0.2.2", "does not fit the rule")
		expect(t, cli.ExitUsage, "", "key block envoy/edge user=ann", "no rule of envoy/edge")
		expect(t, cli.ExitNotFound, "", "key block envoy/other user=ann", "no budget")
	})
}

// A blocked descriptor was admitted when its request carried a limit override.
func TestABlockCoversEnvoyOverrides(t *testing.T) {
	const overrides, key = "envoy/edge/override/window-per-1h:inline", "remote_address=192.0.2.1"
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, `budgets: [{name: "`+overrides+`", keyed: true, `+
			`limits: [{metric: calls, amount: 10, per: 1h}]}]`, "budget apply -f -", "")
		expect(t, cli.ExitOK, "", "reserve "+overrides+" --cost calls=1 --key "+key, "")
		for _, undo := range []string{"unblock", "clear"} {
			expect(t, cli.ExitOK, "", "key block envoy/edge 192.0.2.1", overrides)
			wantBlocked(t, c, addressRule, key)
			wantBlocked(t, c, overrides, key)
			expect(t, cli.ExitOK, "", "key "+undo+" envoy/edge "+key, "")
			wantBlocked(t, c, addressRule)
			wantBlocked(t, c, overrides)
		}
		expect(t, cli.ExitOK, "", "key block "+overrides+" user=ann", "") // without a rule or usage
		expect(t, cli.ExitOK, "", "key unblock envoy/edge user=ann", "")
		wantBlocked(t, c, overrides)
	})
}

func TestKeysOfFilesAreLinted(t *testing.T) {
	clitest.Offline(t)
	r := expect(t, cli.ExitOK, `budgets:
- name: api
  keyed: true
  limits: [{metric: calls, amount: 10, per: 1d}]
  keys: {ann: {blocked: true}, "[2001:DB8::1]": {blocked: true}, Bearer t0ken: {blocked: true}}
`, "budget validate -f -", `spelled "2001:db8::1".*credential in clear text`)
	if strings.Count(r.Err, "warning") != 2 || strings.Contains(r.Err, "t0ken") {
		t.Errorf("got %s, want two warnings without the token", r.Err)
	}
}

func TestTenantReadsItsAccountsOnly(t *testing.T) {
	inCallerCluster(t, nil, func(t *testing.T, c *testcluster.Cluster) {
		wantLine(t, "key set org globex --limit calls=7", ".*")
		operator, tenant := admin.NewToken(), admin.NewToken()
		_, err := c.Admin(client.WithToken(operator), client.TokenInPlainText()).PutAccess(t.Context(),
			admin.Access{Clients: []access.Client{
				{Name: "operator", Tokens: []access.TokenHash{access.HashToken(operator)}, Operate: true},
				{Name: "tenant", Tokens: []access.TokenHash{access.HashToken(tenant)},
					Lease:  []access.Scope{{Budget: "team", Labels: map[string]string{"org": "acme"}}},
					Change: []access.Scope{{Budget: "api", Labels: map[string]string{"key": "10.*"}}}},
			}}, false)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv(cli.TokenEnv, tenant)
		r := expect(t, cli.ExitOK, "", "budget get team --label org=acme --label team=red", `\norg `)
		if r.Err != "" || strings.Contains(r.Out, "globex") {
			t.Errorf("got %+v, want no warning and no other tenant", r)
		}
		for _, line := range []string{"key get team acme/red", "key get org acme",
			"usage team --key acme/red"} {
			expect(t, cli.ExitOK, "", line, "")
		}
		for _, line := range []string{"budget get team --label org=globex --label team=red",
			"budget get org --label org=globex", "key get org globex", "key get team globex/red",
			"usage org", "key list org", "usage team --key globex/red"} {
			expect(t, cli.ExitNotAllowed, "", line, "lacks the")
		}
		expect(t, cli.ExitOK, "", "key block api 10.0.0.1", `^key "10.0.0.1": no settings`)
	})
}
