package admin

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// alteredCluster returns the client of an empty cluster. Alter may change each successful response,
// or replace it by an error.
func alteredCluster(t *testing.T, alter func(response any) error, opts ...Option) *Client {
	t.Helper()
	m := machine.New("n1", "127.0.0.1:1")
	server := m.Serve(m)
	t.Cleanup(server.Stop)
	intercept := func(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if err := invoke(ctx, method, req, resp, conn, opts...); err != nil {
			return err
		}
		return alter(resp)
	}
	c, err := New([]string{"127.0.0.1:1"}, append(opts, WithDialOptions(
		grpc.WithContextDialer(server.Dial), grpc.WithChainUnaryInterceptor(intercept)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

var hourlyBudget = budget.Budget{Name: "a",
	Limits: []budget.Limit{{Metric: "calls", Amount: 5, Per: time.Hour}}}

// TestLedgerAndVersion7: such a cluster takes a backup without its ledger and says so, and its own
// backup has a format that its release reads.
func TestLedgerAndVersion7(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := alteredCluster(t, func(response any) error {
			switch r := response.(type) {
			case *leasedv1.ExportLedgerResponse, *leasedv1.ImportLedgerResponse:
				return status.Error(codes.Unimplemented, "unknown service")
			case *leasedv1.StatusResponse:
				r.RulesVersion, r.MaxRulesVersion = recoveryVersion, recoveryVersion
			}
			return nil
		})
		b := Backup{DriftPPM: 5000, Budgets: []budget.Budget{hourlyBudget},
			Usage: []BackupUsage{{"a",
				budget.CarriedUsage{Charges: []budget.CarriedCharge{{N: 5, For: time.Hour}}}}},
			Ledger: backup.Ledger{Until: 1, Debts: []backup.Balance{{Budget: "a", N: 1, For: time.Hour}}}}
		result, err := c.RestoreWith(t.Context(), b, RestoreOptions{})
		if err != nil || len(result.Skipped) != 1 || !result.Gap.From.IsZero() ||
			!strings.Contains(result.Skipped[0], "debts (1): they need cluster version 8") {
			t.Fatalf("got %+v, %v", result, err)
		}
		again, err := c.Backup(t.Context())
		if file := string(again.Encode()); err != nil || !strings.Contains(file, `"version": 3,`) {
			t.Errorf("got %v and %s", err, file)
		}
	})
}

// TestBackupPermissionAndVersion7: an earlier release rejected the whole restore with "a field that
// this version does not know", so a backup with that permission allowed no rollback.
func TestBackupPermissionAndVersion7(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := alteredCluster(t, func(response any) error {
			if r, is := response.(*leasedv1.StatusResponse); is {
				r.MaxRulesVersion = recoveryVersion
			}
			return nil
		}, WithToken("secret"))
		b := Backup{DriftPPM: 5000, Access: []access.Client{{Name: "cron", Backup: true},
			{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken("secret")}}}}
		result, err := c.RestoreWith(t.Context(), b, RestoreOptions{})
		if err != nil || len(result.Skipped) != 1 || !strings.Contains(result.Skipped[0], `"cron"`) {
			t.Fatalf("got %+v, %v", result, err)
		}
		again, err := c.Backup(t.Context())
		if err != nil || len(again.Access) != 2 || again.Access[0].Backup || !b.Access[0].Backup {
			t.Errorf("got %+v from %+v, %v", again.Access, b.Access, err)
		}
	})
}

// TestBackupHasAWholeLedgerOrFails: a backup starts again after a stale cursor, and does not drop
// the records of a newer release.
func TestBackupHasAWholeLedgerOrFails(t *testing.T) {
	for name, tt := range map[string]struct {
		page  string // of the last response; empty for a stale cursor
		times int
		want  error
	}{
		"stale once":   {"", 1, nil},
		"always stale": {"", backupAttempts, ErrConflict},
		"newer":        {`{"ledger":{"refunds":[{}]}}`, 1, ErrInvalid},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := alteredCluster(t, func(response any) error {
				if r, is := response.(*leasedv1.ExportLedgerResponse); is && r.NextCursor == nil {
					if tt.times--; tt.times >= 0 {
						r.Page, r.Stale = []byte(tt.page), tt.page == ""
					}
				}
				return nil
			})
			if _, err := c.PutBudget(t.Context(), hourlyBudget); err != nil {
				t.Fatal(err)
			}
			b, err := c.Backup(t.Context())
			if !errors.Is(err, tt.want) || (err == nil) != (len(b.Ledger.Audit) == 1) {
				t.Errorf("%s: got %v and %+v, want %v", name, err, b.Ledger, tt.want)
			}
		})
	}
}
