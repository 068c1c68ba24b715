package admin

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// A node of an earlier release rejects a budget with an owner, which would prevent a rollback.
func TestRestoreKeepsOwnersWhereItCan(t *testing.T) {
	owned := hourlyBudget
	owned.Owner = budget.Owner{Source: "/b.yaml", Fleet: "f", Digest: "1", Created: true}
	file := Backup{DriftPPM: 5000, Budgets: []budget.Budget{owned}}.Encode()
	if !strings.Contains(string(file), `"version": 4,`) {
		t.Errorf("earlier releases would accept %s", file)
	}
	for version, want := range map[uint32]budget.Owner{
		recoveryVersion: {}, ledgerClusterVersion: owned.Owner,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := alteredCluster(t, func(response any) error {
				if r, is := response.(*leasedv1.StatusResponse); is {
					r.MaxRulesVersion = version
				}
				return nil
			})
			b, err := ParseBackup(file)
			if err == nil {
				_, err = c.RestoreWith(t.Context(), b, RestoreOptions{})
			}
			if err == nil {
				b, err = c.Backup(t.Context())
			}
			if err != nil || b.Budgets[0].Owner != want {
				t.Errorf("version %d: got %+v and %v, want %+v", version, b.Budgets, err, want)
			}
		})
	}
}
