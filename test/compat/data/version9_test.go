package data

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// version9Release is the first release with cluster version 9 and backup format 5. The names in
// this file are those of testdata/make/version9.go and edits.go.
const version9Release = "7f04b8db"

// version9State is what a cluster reported of the state that cluster version 9 added.
type version9State struct {
	Callers    map[string]map[string]any `json:"callers"`
	KeyRecords []any                     `json:"key_records"`
	LocalDays  []any                     `json:"local_days"`
	// Accounts has the usage, leases, credits and debts of every account, by budget.
	Accounts map[string][]any `json:"accounts"`
	// Reservations and Leases are open. Settled has the accounts after the release had restarted,
	// settled each reservation with one token, and returned each lease. It is nil if the clocks ran.
	Reservations []client.ReservationID `json:"reservations"`
	Leases       []outstanding          `json:"leases"`
	Settled      map[string][]any       `json:"settled"`
}

// checkVersion9 compares the settings of callers, their sources, the local days of the usage
// history, and the accounts of edited budgets.
func checkVersion9(t *testing.T, c *admin.Client, want *version9State) {
	t.Helper()
	for key, settings := range want.Callers {
		delete(settings, "ByName") // a constant that told the client of version 9, not stored data
		got, err := c.ResolveKey(t.Context(), "callers", key)
		compareRecords(t, "caller "+key, []any{settings}, []any{got}, err)
	}
	checkDocuments(t, c)
	days, err := c.Usage(t.Context(), "daily", admin.UsageQuery{Zone: "Asia/Kolkata"})
	compareRecords(t, "local days", want.LocalDays, asBefore060(days.Rows), err)
	checkAccounts(t, c, "accounts", want.Accounts)
}

// checkKeyRecords checks that programs of release 0.5.0 read the records that they have written.
func checkKeyRecords(t *testing.T, cluster *testcluster.Cluster, want *version9State) {
	t.Helper()
	ctx := metadata.AppendToOutgoingContext(t.Context(), wire.TokenHeader, operatorToken)
	resp, err := leasedv1.NewKeysClient(cluster.Conn(cluster.Leader())).ListKeySettings(ctx,
		&leasedv1.ListKeySettingsRequest{Budget: "callers", Records: true})
	var records []budget.KeySettings
	for _, k := range resp.GetKeys() {
		records = append(records, budget.KeySettings{Key: k.GetKey(), Record: k.GetRecord()})
	}
	compareRecords(t, "key records", want.KeyRecords, records, err)
}

// checkDocuments checks that every setting of the release's 'budget apply' is in its document.
func checkDocuments(t *testing.T, c *admin.Client) {
	t.Helper()
	for _, key := range []string{"203.0.113.0/24", "198.51.100.7", "2001:db8::1"} {
		origins, err := c.Origins(t.Context(), "callers", key)
		isOthers := func(o documents.Origin) bool { return o.From() != "apply" || o.Dormant }
		const settings = 6 // two limits, the plan, the template, the default metric, and the key's
		if err != nil || len(origins) != settings || slices.ContainsFunc(origins, isOthers) {
			t.Errorf("%s: got %v and %v, want %d settings from apply", key, origins, err, settings)
		}
	}
}

func checkAccounts(t *testing.T, c *admin.Client, what string, want map[string][]any) {
	t.Helper()
	for name, accounts := range want {
		page, err := c.Accounts(t.Context(), name, admin.AccountQuery{})
		// A debt becomes usage as soon as there is room, which it did not in the recording release.
		for i := range page.Accounts {
			for j, l := range page.Accounts[i].Limits {
				page.Accounts[i].Limits[j].Spent, page.Accounts[i].Limits[j].Debt = l.Spent+l.Debt, 0
			}
		}
		for _, account := range accounts {
			for _, l := range account.(map[string]any)["Limits"].([]any) {
				l := l.(map[string]any)
				l["Spent"], l["Debt"] = l["Spent"].(float64)+l["Debt"].(float64), 0.0
			}
		}
		accounts = slices.DeleteFunc(slices.Clone(accounts), func(account any) bool {
			key := account.(map[string]any)["Key"]
			return isUnused(account) && // a denied request has created it, and the upgrade drops it
				!slices.ContainsFunc(page.Accounts, func(a admin.Account) bool { return a.Key == key })
		})
		compareRecords(t, what+" of "+name, accounts, page.Accounts, err)
	}
}

// checkSettled ends the reservations and leases that were open during the edits. Each refund must
// reach the same account as it did in the release.
func checkSettled(t *testing.T, cluster *testcluster.Cluster, want *version9State) {
	t.Helper()
	if want.Settled == nil {
		return
	}
	c := cluster.Client(client.WithToken(operatorToken), client.TokenInPlainText())
	for _, id := range want.Reservations {
		if _, err := c.Reservations().Settle(t.Context(), id, client.Cost{"tokens": 1}); err != nil {
			t.Fatal(err)
		}
	}
	leases := leasedv1.NewLeasesClient(cluster.Conn(cluster.Leader()))
	for _, l := range want.Leases {
		if _, err := leases.Return(t.Context(), l.returnRequest()); err != nil {
			t.Fatal(err)
		}
	}
	// The recording release lost 15 credits of a refund to a bucket that was credited and replaced.
	for _, name := range []string{"quota-kind", "bucket-period"} {
		first := want.Settled[name][0].(map[string]any)["Limits"].([]any)[0].(map[string]any)
		if first["Left"] == 4.0 {
			first["Spent"], first["Left"] = 81.0, 19.0
		}
	}
	checkAccounts(t, c.Admin(), "settled accounts", want.Settled)
}

func unpackVersion9(t *testing.T, name string) string {
	t.Helper()
	return unpack(t, filepath.Join("testdata", version9Release, name+".tar.zst"))
}

// TestSnapshotPositionsDiffer checks that the three nodes reach their state in different ways: from
// a late snapshot, from one between the two edits of each budget, and from the log alone.
func TestSnapshotPositionsDiffer(t *testing.T) {
	dir := unpackVersion9(t, "three")
	var positions []uint64
	for _, id := range nodesIn(t, dir) {
		machine := fsm.NewFSM(nil)
		positions = append(positions, restore(t, filepath.Join(dir, id), machine))
		if id != "n2" {
			continue
		}
		machine.View(func(s *fsm.State) {
			edited, _ := s.Budget("bucket-amount", "")
			if len(edited.Budget.Limits) == 0 || edited.Budget.Limits[0].Amount != 300 {
				t.Errorf("the snapshot of n2 has %+v, want it after the first edit", edited.Budget)
			}
		})
	}
	if positions[0] <= positions[1] || positions[2] != 0 {
		t.Errorf("the snapshots are at %v, want a late one, an earlier one and none", positions)
	}
}

// TestEditedAccountsHaveEveryState checks that each kind of limit has usage, leases and debts after
// each edit. Otherwise a conversion of accounts could lose them unnoticed.
func TestEditedAccountsHaveEveryState(t *testing.T) {
	var want struct {
		Version9 struct{ Accounts map[string][]admin.Account }
	}
	readJSON(t, filepath.Join(unpackVersion9(t, "three"), "expected.json"), &want)
	for kind := range strings.FieldsSeq("window quota sliding bucket first-hit") {
		for edit := range strings.FieldsSeq("amount period kind template") {
			if edit == "kind" && kind == "bucket" { // it has become a concurrency limit
				continue
			}
			var total admin.AccountLimit
			for _, account := range want.Version9.Accounts[kind+"-"+edit] {
				l := account.Limits[0]
				total.Spent, total.Leased, total.Debt =
					total.Spent+l.Spent, total.Leased+l.Leased, total.Debt+l.Debt
			}
			if total.Spent == 0 || total.Leased == 0 || total.Debt == 0 {
				t.Errorf("%s-%s has %+v", kind, edit, total)
			}
		}
	}
}

// TestUpgradedLogsHaveOldEntries checks that the directories which 0.5.0 took over from 0.2.0 still
// need the rules of cluster version 6.
func TestUpgradedLogsHaveOldEntries(t *testing.T) {
	for _, name := range []string{"upgraded", "upgraded-snapshot"} {
		dir, machine := filepath.Join(unpackVersion9(t, name), "n1"), fsm.NewFSM(nil)
		index, versions := restore(t, dir, machine), []fsm.Version{}
		for _, entry := range readLog(t, openLog(t, dir)) {
			if entry.Index > index && entry.Type == raft.LogCommand {
				machine.Apply(entry.Index, entry.Term, entry.Data)
				machine.View(func(s *fsm.State) { versions = append(versions, s.Version()) })
			}
		}
		if versions = slices.Compact(versions); !slices.Contains(versions, 6) ||
			versions[len(versions)-1] != 9 {
			t.Errorf("%s has entries of the versions %v, want 6 and 9", name, versions)
		}
	}
}
