package clustercmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

// fixtures has the stored files of each release.
const fixtures = "../../../../test/compat/data/testdata/"

// fixtureToken is the operator's token in the stored backups that have an access policy.
const fixtureToken = "fixture-operator"

// TestRestoreOfEveryFormat restores the stored backup of each release at the instant at which it
// was taken, and finds all of its records in the cluster.
func TestRestoreOfEveryFormat(t *testing.T) {
	files, err := filepath.Glob(fixtures + "*/backup*.json")
	if err != nil || len(files) < 8 {
		t.Fatalf("got the fixtures %q and %v", files, err)
	}
	for _, file := range files {
		t.Run(file[len(fixtures):], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testRestoreOf(t, file) })
		})
	}
}

func testRestoreOf(t *testing.T, file string) {
	b, err := admin.ParseBackup(clitest.ReadFiles(t, file))
	if err != nil {
		t.Fatal(err)
	}
	cluster := clitest.StartCluster(t, testcluster.Config{Configure: func(config *node.Config) {
		config.Clock = func() time.Duration { return 0 }
		if !b.Taken.IsZero() {
			config.Wall = func() time.Time { return b.Taken }
		}
	}})
	token := filepath.Join(t.TempDir(), "token")
	clitest.WriteFile(t, token, []byte(fixtureToken))
	leased(t, "", "cluster", "restore", file, "--token-file", token).WantOut(t,
		fmt.Sprintf(".*backup %.12s is restored: .*", b.ID()))

	c := cluster.Admin(client.WithToken(fixtureToken), client.TokenInPlainText())
	var snapshot bytes.Buffer
	again, err := c.Backup(t.Context())
	if err = cmp.Or(err, again.WriteSnapshot(&snapshot)); err != nil {
		t.Fatal(err)
	}
	s, err := fsm.Restore(&snapshot, nil)
	if err != nil {
		t.Fatal(err)
	}
	if again.Last.Lease <= b.Last.Lease || again.Last.Session <= b.Last.Session {
		t.Errorf("numbers up to %+v are issued again: %+v", b.Last, again.Last)
	}
	r := restoredFile{t, b, s}
	r.checkBudgets()
	r.checkKeys()
	r.checkAccounts()
	r.checkHistory()
	r.checkAudit()
	r.checkAccess()
	r.equal("credit ids", again.Summary.Counts.CreditIDs, len(b.Ledger.CreditIDs))
	r.equal("debts", again.Summary.Counts.Debts, len(b.Ledger.Debts))
	r.equal("keys with settings", again.Summary.Counts.Keys, len(b.Keys))
}

// restoredFile compares a backup of format 1 to 5 with the state that its restore has produced.
type restoredFile struct {
	*testing.T
	file  admin.Backup
	state *fsm.State
}

func (r restoredFile) equal(what string, got, want any) {
	r.Helper()
	if !reflect.DeepEqual(got, want) {
		r.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func (r restoredFile) checkBudgets() {
	r.equal("budgets", len(r.state.BudgetNames()), len(r.file.Budgets))
	for _, want := range r.file.Budgets {
		st, _ := r.state.Budget(want.Name, "")
		r.equal("budget", asJSON(st.Budget), asJSON(want.Canonical()))
	}
	for _, o := range r.file.Overrides {
		st, _ := r.state.Budget(o.Budget, "")
		i, _ := o.Find(st.Budget.Limits)
		if !slices.ContainsFunc(st.Overrides, func(is fsm.OverrideStatus) bool {
			return is.Key == "" && is.Limit == i && is.Amount == o.Amount && is.Burst == o.Burst &&
				max(0, is.Until.Sub(r.state.T())) == o.For
		}) {
			r.Errorf("the override %+v is not in %+v", o, st.Overrides)
		}
	}
}

func (r restoredFile) checkKeys() {
	for _, want := range r.file.Keys {
		got, _ := r.state.KeySettings(want.Budget, want.Key, r.state.T())
		r.equal("key of "+want.Budget, got, want.KeySettings)
	}
	for _, want := range r.file.KeyRecords {
		r.equal("record of "+want.Key, r.state.KeyRecord(want.Budget, want.Key), want.Record)
	}
}

// checkAccounts compares usage, unspent credits and debts. A token bucket may have fewer tokens,
// because restoring an override that raises its burst does not refill it.
func (r restoredFile) checkAccounts() {
	limit := func(name, key string, i int) fsm.LimitStatus {
		st, _ := r.state.Budget(name, key)
		return st.Limits[i]
	}
	for _, u := range r.file.Usage {
		var want budget.Credits
		for _, charge := range u.Charges {
			want += charge.N
		}
		got := limit(u.Budget, u.Key, u.Limit)
		if got.Limit.Kind == budget.KindSlots { // it may have inherited more usage than it has slots
			want = min(want, got.Limit.Amount)
		}
		if got.Used < want || got.Used > want && got.Limit.Kind != budget.KindBucket {
			r.Errorf("%+v: got %d used", u, got.Used)
		}
	}
	for _, c := range r.file.Ledger.Credits {
		got := limit(c.Budget, c.Key, c.Limit)
		r.equal(fmt.Sprintf("credit %+v", c), got.Left-got.Limit.Amount, c.N)
	}
	for _, d := range r.file.Ledger.Debts {
		got := r.state.Throttles(d.Budget, d.Key, r.state.T())
		r.equal(fmt.Sprintf("debt %+v", d), got[d.Limit].Debt, d.N)
	}
}

func (r restoredFile) checkHistory() {
	type cell struct {
		budget, key, metric string
		hour                int64 // since the epoch
		by                  fsm.UsagePeriod
	}
	want, got, names := map[cell]budget.Credits{}, map[cell]budget.Credits{}, map[string]bool{}
	for _, h := range r.file.Ledger.History {
		for _, series := range h.Series {
			c := cell{h.Budget, "", h.Metric, int64(h.Day)*24 + int64(max(0, series.Hour)), fsm.ByHour}
			switch {
			case series.Hour == backup.WholeDay:
				c.by = fsm.ByDay
			case r.file.Taken.Unix()/3600-c.hour >= int64(h.Retention.Hours):
				continue // it has expired
			}
			if strings.HasPrefix(h.Metric, "shadow:split:") { // these only divide a day by time zone
				continue
			}
			for i, key := range h.Keys {
				if c.key = key; series.Used[i] > 0 {
					want[c] += series.Used[i]
				}
			}
		}
		names[h.Budget] = true
	}
	for name := range names {
		for _, by := range []fsm.UsagePeriod{fsm.ByDay, fsm.ByHour} {
			for _, shadow := range []bool{false, true} {
				rows, _ := r.state.Usage(fsm.UsageQuery{Budget: name, By: by, Shadow: shadow})
				for _, row := range rows {
					hour := row.Start.Unix() / 3600
					got[cell{name, row.Key, row.Metric, hour, by}] = row.Used + row.Uncertain
					got[cell{name, row.Key, "shadow:uncertain:" + row.Metric, hour, by}] = row.Uncertain
				}
			}
		}
	}
	for c, n := range want {
		r.equal(fmt.Sprintf("history %+v", c), got[c], n)
	}
	gaps := r.state.UsageGaps(fsm.UsageQuery{Budget: r.file.Budgets[0].Name}, r.state.T())
	for _, g := range r.file.Ledger.Gaps {
		if !slices.Contains(gaps, g) {
			r.Errorf("the gap %+v is not in %+v", g, gaps)
		}
	}
}

func (r restoredFile) checkAudit() {
	describe := func(parts ...any) string { return fmt.Sprintln(parts...) }
	got := map[uint64]string{}
	for _, is := range r.state.Audit(fsm.AuditQuery{}) {
		got[is.ID] = describe(is.Actor.Wall, is.Actor.Client, is.Action, is.Budget, is.Key,
			changesOf(is))
	}
	for _, was := range r.file.Ledger.Audit {
		r.equal("audit record", got[was.ID],
			describe(was.UnixNanos, was.Client, was.Action, was.Budget, was.Key,
				was.Changes))
	}
}

func (r restoredFile) checkAccess() {
	clients, _ := r.state.Access()
	var hashes []uint64
	for _, o := range r.file.Objects.Owners {
		hashes = append(hashes, o.Object)
	}
	objects := r.state.FindObjectOwners(hashes)
	r.equal("access", asJSON(clients), asJSON(access.Canonical(r.file.Access)))
	r.equal("object secrets", r.state.ObjectSecrets(), r.file.ObjectSecrets)
	r.equal("object owners", fmt.Sprint(objects), fmt.Sprint(r.file.Objects))
	for _, want := range r.file.VirtualKeys {
		if got := r.state.VirtualKeyByName(want.Name); got == nil || !got.Key.Equal(&want) {
			r.Errorf("got the virtual key %+v, want %+v", got, want)
		}
	}
}

func changesOf(r fsm.AuditRecord) (changes []backup.AuditChange) {
	for _, c := range r.Changes {
		changes = append(changes, backup.AuditChange(c))
	}
	return changes
}

func asJSON(value any) string {
	data, err := json.Marshal(value)
	return fmt.Sprint(string(data), err)
}
