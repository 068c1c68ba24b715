package budgetcmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// namedLimit is a limit of the budget that applyNamedLimits creates.
type namedLimit struct {
	fields string // in a budget file
	// column is the name in the CSV of "key list", and aliases are names that no function prints.
	column, aliases string
}

var namedLimits = []namedLimit{
	{"metric: r, align: month", "r/month/window",
		"r/30d r/720h r/30d/window r/window/30days r/month@UTC"},
	{"metric: r, per: 1d", "r/1d/window", "r/24h r/day r/d r/1d/ r/month/bucket/1d/window"},
	{"metric: k, per: 1d, kind: bucket", "k/1d/bucket", "k/bucket k/day/bucket"},
	{"metric: k, align: day", "k/day/window", "k/day k/1d/window k/window"},
	{"metric: microdollars, align: week", "microdollars/week/window",
		"dollars/week/window dollars/7d dollars microdollars/1w/window"},
	{"metric: z, per: 1d", "z/1d/window", "z/1d@none"},
	{"metric: z, align: day", "z/day@UTC/window", "z/1d@UTC"},
	{"metric: z, align: day, zone: Asia/Tokyo", "z/day@Asia/Tokyo/window", ""},
}

// printedNames returns the names of limit i from every function that prints one.
func printedNames(b budget.Budget, i int) []string {
	l := b.Limits[i]
	var listed []overview.Limit
	for _, m := range b.Limits {
		listed = append(listed, overview.Limit{LimitName: overview.Name(b.Name, m, b.Limits...)})
	}
	denial := &client.DeniedError{Metric: l.Metric, Kind: l.Kind, Per: l.Per, Zone: l.Zone}
	return []string{l.Name(b.Limits), l.ShortName(b.Limits), l.Title(b.Limits),
		keycsv.LimitName(b, i), listed[i].Text, listed[i].Short(listed),
		regexp.MustCompile(`denied: (.*) has `).FindStringSubmatch(denial.Error())[1]}
}

func namedLimitsFile(name string) string {
	var limits []string
	for _, l := range namedLimits {
		limits = append(limits, "{amount: 100, "+l.fields+"}")
	}
	return fmt.Sprintf("budgets: [{name: %s, keyed: true, plans: {pro: []}, limits: [%s]}]",
		name, strings.Join(limits, ", "))
}

func applyNamedLimits(t *testing.T, name string) {
	t.Helper()
	mustApply(t, namedLimitsFile(name))
}

// expectNamed is expect for a line in which NAME stands for a name that may contain spaces.
func expectNamed(t *testing.T, code cli.ExitCode, stdin, line, name, pattern string) {
	t.Helper()
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "NAME", name)
	}
	r := leased(t, strings.ReplaceAll(stdin, "NAME", name), args...)
	if r.Code != code || !regexp.MustCompile("(?s)"+pattern).MatchString(r.Err+r.Out) {
		t.Errorf("%q: got %+v, want exit code %d and %s", args, r, code, pattern)
	}
}

// nameSteps run in order. After each, the named limit has the given amount for the key ann, and all
// others have 100. An amount of 0 means that the limit is removed.
var nameSteps = []struct {
	line   string
	amount int
}{
	{"key set BUDGET ann --limit NAME=AMOUNT", 77},
	{"key clear BUDGET ann --limit NAME", 100},
	{"key import BUDGET -", 77},
	{"budget set-limit BUDGET NAME --key ann --clear", 100},
	{"budget set-limit BUDGET NAME AMOUNT", 77},
	{"budget set-limit BUDGET NAME --clear", 100},
	{"budget patch BUDGET --plan pro --set NAME=AMOUNT", 77},
	{"budget patch BUDGET --plan pro --remove NAME", 100},
	{"key list BUDGET --top 1 --by NAME", 100},
	{"budget patch BUDGET --set NAME=AMOUNT", 77},
	{"budget patch BUDGET --remove NAME", 0},
}

var creditLines = []string{
	"key credit BUDGET bob AMOUNT --limit NAME", "key reset BUDGET bob --limit NAME",
}

const nameCSV = "key,NAME\nann,AMOUNT\n"

func TestEveryCommandAcceptsEveryName(t *testing.T) {
	tier.Long(t)
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		applyNamedLimits(t, "b")
		status, err := c.Admin().GetBudget(t.Context(), "b", "")
		if err != nil {
			t.Fatal(err)
		}
		b := status.Budget
		for i, l := range b.Limits {
			named := namedLimits[slices.IndexFunc(namedLimits,
				func(n namedLimit) bool { return n.column == l.Name(b.Limits) })]
			names := append(printedNames(b, i), strings.Fields(named.aliases)...)
			for j, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
				checkName(t, fmt.Sprintf("b%d-%d", i, j), named, l.Title(b.Limits), name)
			}
		}
	})
}

func checkName(t *testing.T, b string, l namedLimit, title, name string) {
	applyNamedLimits(t, b)
	wantLine(t, "key set "+b+" ann --plan pro", ".*")
	amount, inDollars := "77", strings.HasPrefix(name, "dollars")
	if inDollars {
		amount = "$0.000077"
	}
	prose := strings.Contains(name, " ")
	fill := strings.NewReplacer("BUDGET", b, "AMOUNT", amount).Replace
	run := func(code cli.ExitCode, line, pattern string) {
		t.Helper()
		expectNamed(t, code, fill(nameCSV), fill(line), name, pattern)
	}
	for _, line := range creditLines {
		run(cli.ExitOK, line, `^LIMIT[^\n]*\n`+title+` [^\n]*\n$`)
	}
	for _, step := range nameSteps {
		line := step.line
		switch {
		case strings.Contains(line, "import") &&
			(prose || inDollars && !strings.HasSuffix(name, "/window")):
			run(cli.ExitUsage, line, "no column has a setting") // it may be an unrelated column
			continue
		case step.amount == 0 && name == "k/day": // no command prints this name
			run(cli.ExitUsage, line, "a retry would also remove")
			continue
		case strings.Contains(line, "BUDGET --set") && strings.Contains(l.fields, "bucket"):
			line += ":77" // the list shows the burst, which patch does not scale
		}
		run(cli.ExitOK, line, ".*")
		if step.amount == 0 {
			run(cli.ExitUsage, line, "is not allowed") // a retry removes nothing more
		}
		list := expect(t, cli.ExitOK, "", "key list "+b+" --key ann -o csv", ".*").Out
		for _, other := range namedLimits {
			want, got := 100, "0"
			if other == l {
				want = step.amount
			}
			row := regexp.MustCompile(other.column + `,(\d+),`)
			if m := row.FindStringSubmatch(list); m != nil {
				got = m[1]
			}
			if got != fmt.Sprint(want) {
				t.Fatalf("%s with %q: {%s} has %s, want %d\n%s", line, name, other.fields, got, want, list)
			}
		}
	}
}

func TestUnknownAndAmbiguousNamesListTheLimits(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		applyNamedLimits(t, "b")
		check := func(line, name string) {
			fill := strings.NewReplacer("BUDGET", "b", "NAME", name, "AMOUNT", "77").Replace
			const want = ".*k/1d/bucket, k/day/window, .*r/1d/window, r/month/window.*"
			expect(t, cli.ExitUsage, fill(nameCSV), fill(line), want)
		}
		for _, name := range []string{"r/1h", "r/hour", "r/month@Asia/Tokyo", "r", "k/1d"} {
			unknown := strings.HasPrefix(name, "r/")
			for _, step := range nameSteps {
				if unknown || !strings.Contains(step.line, "--by") {
					check(step.line, name)
				}
			}
			for _, line := range creditLines {
				if unknown {
					check(line, name)
				}
			}
		}
		for _, line := range []string{"key set b ann --limit dollars=5", "budget set-limit b dollars 0",
			"key credit b ann 5 --limit dollars", "budget patch b --set dollars=5"} {
			expect(t, cli.ExitUsage, "", line, `.*such as '\$5.00'.*`)
		}
	})
}

func TestMonthIsCalledMonth(t *testing.T) {
	const file = `budgets:
- name: b
  keyed: true
  limits: [{metric: r, amount: 9, per: 1m}, {metric: r, amount: 100, align: month}]
  plans: {pro: [{metric: r, per: 30d, amount: 200}]}
  keys: {ann: {limits: [{metric: r, per: 720h, amount: 300}]}}
`
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, file)
		edit := strings.NewReplacer("100", "0", "200", "201", "300", "301").Replace(file)
		nominal := regexp.MustCompile(`(per:? |/)30d| 30d  `) // not the time until the month ends
		for _, line := range []string{"budget get b", "budget list", "budget export", "key get b ann",
			"key list b", "key export b", "key credit b ann 1", "budget apply -f - --dry-run"} {
			if r := expect(t, cli.ExitOK, edit, line, ".*month.*"); nominal.MatchString(r.Out) {
				t.Errorf("%s: got %s", line, r.Out)
			}
		}
		expect(t, cli.ExitUsage, strings.Replace(file, "30d", "1h", 1), "budget apply -f -",
			`.*use "align: month" or "per: 1m".*`)
		wantLine(t, "key credit b ann 1 -o json", `.*"r/30d/window".*`)
		for _, kind := range []string{"sliding", "bucket"} {
			expect(t, cli.ExitUsage, "", "budget patch b --add s/month/"+kind+"=5", `.*align: "month".*`)
		}
		wantLine(t, "budget patch b --add dollars/month@Asia/Tokyo=$5", ".*")
		wantLine(t, "budget get b", `.*dollars +month of Asia/Tokyo +\$5.00 +month .*`)
	})
}

// --by used to ignore the kind, and ranked by the first limit of the metric and period.
func TestTopRanksByTheNamedKind(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, "budgets: [{name: b, keyed: true, limits: [{metric: k, amount: 100, per: 1d}, "+
			"{metric: k, amount: 100, per: 1d, kind: bucket}]}]")
		wantLine(t, "reserve b --key ann --cost k=5", ".*")
		wantLine(t, "reserve b --key bob --cost k=9", ".*")
		wantLine(t, "key reset b bob --limit k/bucket", ".*")
		wantLine(t, "key list b --top 1 --by k/1d/bucket", `KEY[^\n]*\n(ann [^\n]*\n){2}`)
		wantLine(t, "key list b --top 1 --by k/1d/window", `KEY[^\n]*\n(bob [^\n]*\n){2}`)
	})
}

// A price column used to be read as a limit if no other column had a setting, which deleted the
// other overrides of the key.
func TestImportIgnoresPriceColumn(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		applyNamedLimits(t, "b")
		wantLine(t, "key set b ann --limit r/month=77", ".*")
		expect(t, cli.ExitUsage, "key,name,dollars/week\nann,Ann,$49\n", "key import b -",
			"no column has a setting.*name it dollars/week/window")
		for _, name := range []string{"dollars", "dollars/week", "dollars/month", "dollars/seat"} {
			expect(t, cli.ExitOK, "key,plan,"+name+"\nann,pro,$49\n", "key import b -", ".*")
			wantLine(t, "key list b --key ann -o csv", ".*week/window,100,.*r/month/window,77,.*")
		}
		expect(t, cli.ExitOK, "key,plan,dollars/week/window\nann,pro,$49\n", "key import b -", ".*")
		wantLine(t, "key list b --key ann -o csv", ".*week/window,49000000,.*")
		// The warning used to say that another limit column erases the override in dollars.
		expect(t, cli.ExitOK, "key,r/month,dollars/week\nann,78,$1\n", "key import b -",
			`"dollars/week" is ignored: to import it`)
		wantLine(t, "key list b --key ann -o csv", ".*week/window,49000000,.*r/month/window,78,.*")
		exported := expect(t, cli.ExitOK, "", "key export b", ".*").Out
		wantLine(t, "key clear b ann --limit dollars", ".*")
		expect(t, cli.ExitOK, exported, "key import b -", ".*")
		wantLine(t, "key list b --key ann -o csv", ".*week/window,49000000,.*")
	})
}

func TestMalformedAmountIsReportedFirst(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		for _, line := range []string{"key credit missing ann x", "key credit missing ann 0",
			"budget set-limit missing m x --key ann", "budget set-limit missing dollars $x"} {
			expect(t, cli.ExitUsage, "", line, ".*amount: .* is not allowed.*")
		}
	})
}

func TestMessagesAboutInexactNames(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		applyNamedLimits(t, "b")
		expect(t, cli.ExitOK, "key,r/month,dollars,R per 1d\nann,7,$2.00,1\n",
			"key import b - --dry-run",
			`.*"dollars" is ignored.*name it dollars/week/window\n.*name it r/1d/window\n.*`)
		for _, step := range []struct {
			code       cli.ExitCode
			line, want string
		}{
			{cli.ExitOK, "budget patch b --plan pro --set r/30d=5", "applied to r/month,"},
			{cli.ExitOK, "budget patch b --set r/day=5", "applied to r/1d,"},
			{cli.ExitOK, "budget patch b --remove r/30d/window", "applied to r/month,"},
			{cli.ExitUsage, "key set b ann --limit dollars=$1,00", "at most 6 decimals"},
			{cli.ExitOK, "budget patch b --add z/30d=5 --add z/month=5", "changed"},
			{cli.ExitUsage, "key set b ann --limit z=1", "z/30d/window, z/month@UTC/window"},
			{cli.ExitOK, "budget patch b --add dollars/day=5", "custom metric named dollars"},
			{cli.ExitOK, "budget patch b --add w/7d=5", "changed"},
		} {
			expect(t, step.code, "", step.line, ".*"+step.want+".*")
		}
		expectNamed(t, cli.ExitOK, "", "budget patch b --remove NAME", "w per week", "applied to w/")
	})
}

// A retried --remove used to remove a second limit of the same nominal period, and exit with 0.
func TestRetriedRemoveRemovesNothing(t *testing.T) {
	const days, month = "per: 30d", "align: month"
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		for i, c := range []struct {
			limits   []string
			name     string
			rejected string // a part of the first attempt's error
		}{
			{[]string{days, month}, "m/30d", "'m per 30d', m/month@UTC"},
			{[]string{days, month}, "m per 30d", ""},
			{[]string{days, month}, "m/month", ""},
			{[]string{month}, "m/30d", ""},
			{[]string{days + ", kind: sliding"}, "m/month", "limits m/30d"},
			{[]string{days + ", kind: sliding", month}, "m/month", ""},
			{[]string{"per: 1d, kind: bucket", "align: day"}, "m/day", "also remove m/1d/bucket"},
			{[]string{"per: 1d, kind: bucket", "align: day"}, "m/day/window", ""},
			{[]string{"per: 1d, kind: bucket", "align: day"}, "m per day", ""},
			{[]string{"per: 1d", "align: day"}, "m per day", "retry would also remove m/1d"},
			{[]string{"per: 1d", "align: day"}, "m/day@UTC", ""},
			{[]string{"per: 1m", month}, "m per minute", ""},
			{[]string{"per: 1m, kind: bucket", "per: 1m"}, "m per 1m", ""},
			{[]string{month, month + ", zone: Asia/Tokyo"}, "m per month", ""},
		} {
			file := fmt.Sprintf("budgets: [{name: b%d, limits: [{metric: x, amount: 9, per: 1m}", i)
			for _, l := range c.limits {
				file += ", {metric: m, amount: 9, " + l + "}"
			}
			mustApply(t, file+"]}]")
			line := fmt.Sprintf("budget patch b%d --remove NAME", i)
			if c.rejected == "" {
				expectNamed(t, cli.ExitOK, "", line, c.name, "changed")
			}
			expectNamed(t, cli.ExitUsage, "", line, c.name, "is not allowed.*"+c.rejected)
		}
		mustApply(t, "budgets: [{name: d, limits: [{metric: x, amount: 9, per: 1m}, "+
			"{metric: dollars, amount: 9, per: 1d}, {metric: microdollars, amount: 9, per: 1d}]}]")
		// The first of these used to remove the custom metric, and the second the spend limit.
		for _, name := range []string{"dollars", "dollars/1d"} {
			expect(t, cli.ExitUsage, "", "budget patch d --remove "+name,
				"retry would also remove microdollars/1d: use 'leased budget apply'")
		}
		expect(t, cli.ExitOK, "", "budget patch d --remove microdollars", "changed")
		expect(t, cli.ExitOK, "", "budget patch d --remove dollars", "changed")
	})
}

// After the monthly limit was removed, its name used to block a 30-day limit or remove its plan
// amount.
func TestMonthSelectsThirtyDaysOnlyWithAKind(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, "budgets: [{name: b, keyed: true, plans: {pro: [{metric: m, amount: 5}]}, "+
			"limits: [{metric: m, amount: 9, per: 30d, kind: sliding}]}]")
		for _, line := range []string{"budget set-limit b m/month 0", "key set b k --limit m/month=4",
			"budget patch b --plan pro --remove m/month", "key reset b k --limit m/month"} {
			expect(t, cli.ExitUsage, "", line, `"m/month" is not allowed.*m/30d/sliding`)
		}
		wantLine(t, "key set b k --limit m/month/sliding=4", ".*m/30d=4.*") // as 0.4.0 accepted
	})
}

// The CLI used to parse the names in the cluster's error again, and added the zone UTC to each.
func TestRejectionInventsNoZone(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, "budgets: [{name: z, keyed: true, limits: [{metric: x, amount: 9, per: 1m}, "+
			"{metric: z, amount: 9, align: day, zone: Asia/Tokyo}, "+
			"{metric: z, amount: 9, align: day, zone: Europe/Berlin}]}]")
		expect(t, cli.ExitUsage, "", "key credit z ann 5",
			"x/1m/window, z/day/window, z/day/window; select one with --limit")
	})
}

// For a name in dollars, set-limit used to reject --burst '$10' and read 10 as microdollars.
func TestSetLimitBurstHasTheUnitOfTheName(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, "budgets: [{name: d, keyed: true, limits: "+
			"[{metric: microdollars, amount: 5000000, per: 1h, kind: bucket}]}]")
		for args, burst := range map[string]string{
			"dollars $5 --burst $10": "10000000", "microdollars 5000000 --burst 0x800000": "8388608",
			"dollars $6 --burst 0": "6000000", "microdollars 5000000 --burst $9": "9000000",
		} {
			wantLine(t, "budget set-limit d --key ann "+args, ".*")
			wantLine(t, "key list d --key ann -o csv", ".*/bucket,"+burst+",.*")
		}
		for _, args := range []string{"dollars $5 --burst 10", "dollars --clear --burst $10"} {
			expect(t, cli.ExitUsage, "", "budget set-limit d "+args, "--burst")
		}
	})
}

// A keys_file used to drop the column of a renamed limit without a message.
func TestKeysFileReportsIgnoredColumns(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		keys := writeTemp(t, "key,blocked,calls/1h,dollars\nann,no,5,$1\n")
		file := "budgets: [{name: api, keyed: true, keys_file: " + keys + ", limits: [" +
			"{metric: requests, amount: 9, per: 1h}, {metric: microdollars, amount: 9, per: 1d}]}]"
		for _, line := range []string{"budget validate -f -", "budget apply -f -",
			"key import api " + keys} {
			expect(t, cli.ExitOK, file, line, `ignored columns: "?calls/1h`)
			expect(t, cli.ExitOK, file, line, `warning: .*"dollars" is ignored: to import it`)
		}
	})
}
