package admin

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/transport/leasedv1"
)

// versionedCluster returns the client of an empty cluster that reports the given versions.
func versionedCluster(t *testing.T, version *atomic.Uint32, allowed uint32) *Client {
	t.Helper()
	return alteredCluster(t, func(response any) error {
		if r, is := response.(*leasedv1.StatusResponse); is {
			r.RulesVersion, r.MaxRulesVersion = version.Load(), allowed
		}
		return nil
	}, WithToken("secret"))
}

// TestRestoreIsWholeOrFails: a restore into a cluster whose version was too old dropped usage,
// credits and history, and reported success.
func TestRestoreIsWholeOrFails(t *testing.T) {
	owned, regional := hourlyBudget, hourlyBudget
	owned.Owner = budget.Owner{Source: "/b.yaml", Fleet: "f", Digest: "1", Created: true}
	regional.Regional = budget.Regional{Survive: time.Minute}
	usage := budget.CarriedUsage{Charges: []budget.CarriedCharge{{N: 5, For: time.Hour}}}
	for name, tt := range map[string]struct {
		backup Backup
		needs  uint32
	}{
		"budgets":  {Backup{}, 7},
		"usage":    {Backup{Usage: []BackupUsage{{"a", usage}}}, 7},
		"ledger":   {Backup{Ledger: backup.Ledger{Until: 1}}, 8},
		"owner":    {Backup{Budgets: []budget.Budget{owned}}, 8},
		"regional": {Backup{Budgets: []budget.Budget{regional}}, 8},
		"permission": {Backup{Access: []access.Client{{Name: "cron", Backup: true},
			{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken("secret")}}}}, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			var version atomic.Uint32
			version.Store(tt.needs - 1)
			c, b := versionedCluster(t, &version, phaseClusterVersion), tt.backup
			if b.DriftPPM = 5000; b.Budgets == nil {
				b.Budgets = []budget.Budget{hourlyBudget}
			}
			b.Seal(time.Now())
			short, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := c.RestoreWith(short, b, RestoreOptions{})
			if !errors.Is(err, ErrUnsupported) || errors.Is(err, ErrUnavailable) || short.Err() == nil ||
				!strings.Contains(err.Error(), "nothing was restored") {
				t.Errorf("%s: got %v, want ErrUnsupported at the deadline", name, err)
			}
			if r, err := c.Recovery(t.Context()); err != nil || r.Backup != "" || r.usedFor != 0 {
				t.Errorf("%s: the cluster has changed: %+v, %v", name, r, err)
			}
			time.AfterFunc(time.Second, func() { version.Store(phaseClusterVersion) })
			result, err := c.RestoreWith(t.Context(), b, RestoreOptions{})
			if err != nil || result.Already || len(result.Skipped) > 0 {
				t.Fatalf("%s: the second run: got %+v, %v", name, result, err)
			}
			again, err := c.Backup(t.Context())
			if err != nil || !again.Budgets[0].Equal(b.Budgets[0].Canonical()) ||
				len(again.Usage) != len(b.Usage) || len(again.Access) != len(b.Access) {
				t.Errorf("%s: got %+v, %v", name, again, err)
			}
		})
	}
}

func TestBudgetsAreRestoredWhileAnotherNodeHoldsTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var version atomic.Uint32
		version.Store(1)
		c := versionedCluster(t, &version, phaseClusterVersion)
		b := Backup{DriftPPM: 5000, Budgets: []budget.Budget{hourlyBudget}}
		b.Seal(time.Now())
		if _, err := c.RestoreWith(t.Context(), b, RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		if listed, err := c.Budgets(t.Context()); err != nil || len(listed) != 1 {
			t.Errorf("got %+v, %v", listed, err)
		}
	})
}

// TestRestoreIntoEarlierReleases: each takes the backups whose content it knows.
func TestRestoreIntoEarlierReleases(t *testing.T) {
	budgets := Backup{DriftPPM: 5000, Budgets: []budget.Budget{hourlyBudget}}
	ledger := budgets
	ledger.Ledger.Until = 1
	for _, tt := range []struct {
		version  uint32
		backup   Backup
		want     error
		warnings int // that windows may end later
	}{{6, budgets, nil, 0}, {7, ledger, ErrUnsupported, 0}, {8, ledger, nil, 1}} {
		synctest.Test(t, func(t *testing.T) {
			var version atomic.Uint32
			version.Store(tt.version)
			tt.backup.Seal(time.Now())
			c := versionedCluster(t, &version, tt.version)
			result, err := c.RestoreWith(t.Context(), tt.backup, RestoreOptions{})
			if !errors.Is(err, tt.want) || len(result.Skipped) != tt.warnings {
				t.Errorf("version %d: got %+v and %v, want %v", tt.version, result, err, tt.want)
			}
		})
	}
}
