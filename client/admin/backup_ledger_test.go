package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/machine"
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

// TestPhasesInBackups: a restore ages the phase of a window, and the next backup has it.
func TestPhasesInBackups(t *testing.T) {
	phase := backup.Phase{Budget: "a", Metric: "calls", Per: time.Hour, Elapsed: 50 * time.Minute}
	const want = "[{a calls 1h0m0s 20m0s}]"
	synctest.Test(t, func(t *testing.T) {
		c := alteredCluster(t, func(any) error { return nil })
		b := Backup{DriftPPM: 5000, Budgets: []budget.Budget{hourlyBudget},
			Taken: time.Now().Add(-90 * time.Minute), Ledger: backup.Ledger{Phases: []backup.Phase{phase}}}
		b, err := ParseBackup(b.Encode())
		if err != nil || b.file().Version != sourcesVersion {
			t.Fatalf("got version %d and %v", b.file().Version, err)
		}
		if _, err := c.RestoreWith(t.Context(), b, RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		again, err := c.Backup(t.Context())
		if got := fmt.Sprint(again.Ledger.Phases); err != nil || got != want {
			t.Errorf("got the phases %s and %v, want %s", got, err, want)
		}
	})
}

// A backup with audit records that 0.5.0 cannot read must not claim that release's format.
func TestNewAuditRecordsRaiseTheFormat(t *testing.T) {
	for i, r := range []backup.AuditRecord{
		{}, {ForClient: "ann"}, {ForAddress: "192.0.2.1"}, {Application: true}, {Category: "dropped"},
		{Changes: make([]backup.AuditChange, 65)},
	} {
		r.ID, r.Action = 1, "budget.create"
		b := Backup{DriftPPM: 5000, Ledger: backup.Ledger{Audit: []backup.AuditRecord{r}}}
		want := auditVersion
		if i == 0 {
			want = ledgerVersion
		}
		if got, err := ParseBackup(b.Encode()); err != nil || got.file().Version != want {
			t.Errorf("%+v: got version %d and %v, want %d", r, got.file().Version, err, want)
		}
	}
}

// The restore of such a backup into a cluster of 0.5.0 failed halfway, and left its limits closed.
func TestNewAuditRecordsNeedVersion10(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := alteredCluster(t, func(response any) error {
			if r, is := response.(*leasedv1.StatusResponse); is {
				r.RulesVersion = auditClusterVersion - 1
			}
			return nil
		})
		b := Backup{DriftPPM: 5000, Ledger: backup.Ledger{Audit: []backup.AuditRecord{
			{ID: 1, Category: "budget", Action: "budget.create", Application: true}}}}
		_, err := c.RestoreWith(t.Context(), b, RestoreOptions{})
		if !strings.Contains(fmt.Sprint(err), "nothing was restored: the backup needs cluster version") {
			t.Errorf("got %v, want a refusal before any change", err)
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
