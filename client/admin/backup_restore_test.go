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

// versionedCluster returns the client of an empty cluster that reports the given version.
func versionedCluster(t *testing.T, version *atomic.Uint32) *Client {
	t.Helper()
	return alteredCluster(t, func(response any) error {
		if r, is := response.(*leasedv1.StatusResponse); is {
			r.RulesVersion = version.Load()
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
	for name, b := range map[string]Backup{
		"budgets":  {},
		"usage":    {Usage: []BackupUsage{{"a", usage}}},
		"ledger":   {Ledger: backup.Ledger{Until: 1}},
		"owner":    {Budgets: []budget.Budget{owned}},
		"regional": {Budgets: []budget.Budget{regional}},
		"permission": {Access: []access.Client{{Name: "cron", Backup: true},
			{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken("secret")}}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var version atomic.Uint32
			version.Store(1) // as a new cluster of 0.5.0 has until all nodes have responded
			c := versionedCluster(t, &version)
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
			time.AfterFunc(time.Second, func() { version.Store(baseClusterVersion) })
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
