package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/transport/leasedv1"
)

// atVersion7 answers like a cluster of the last release without a ledger.
func atVersion7(_ context.Context, req any, decide func() (any, error)) (any, error) {
	switch req.(type) {
	case *leasedv1.ExportLedgerRequest, *leasedv1.ImportLedgerRequest:
		return nil, status.Error(codes.Unimplemented, "unknown service")
	case *leasedv1.StatusRequest:
		return &leasedv1.StatusResponse{DriftPpm: 5000, RulesVersion: 7, MaxRulesVersion: 7}, nil
	}
	return decide()
}

// TestLedgerAndVersion7: such a cluster takes a backup without its ledger and says so, and its own
// backup has a format that its release reads.
func TestLedgerAndVersion7(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Intercept(atVersion7)
		b, ctx := aBackup(), within(t, time.Minute)
		b.Ledger = backup.Ledger{Until: 1,
			Debts: []backup.Balance{{Budget: "a", N: 1, For: time.Hour}}}
		result, err := c.Admin().RestoreWith(ctx, b, admin.RestoreOptions{})
		if err != nil || len(result.Skipped) != 1 || !result.Gap.From.IsZero() ||
			!strings.Contains(result.Skipped[0], "debts (1): they need cluster version 8") {
			t.Fatalf("got %+v, %v", result, err)
		}
		again, err := c.Admin().Backup(ctx)
		if file := string(again.Encode()); err != nil || !strings.Contains(file, `"version": 2,`) {
			t.Errorf("got %v and %s", err, file)
		}
	})
}

// TestBackupHasAWholeLedgerOrFails: a backup starts again after a stale cursor, and does not drop
// the records of a newer release.
func TestBackupHasAWholeLedgerOrFails(t *testing.T) {
	for name, tt := range map[string]struct {
		response *leasedv1.ExportLedgerResponse
		times    int
		want     error
	}{
		"stale once":   {&leasedv1.ExportLedgerResponse{Stale: true}, 1, nil},
		"always stale": {&leasedv1.ExportLedgerResponse{Stale: true}, 100, admin.ErrConflict},
		"newer": {&leasedv1.ExportLedgerResponse{Page: []byte(`{"ledger":{"refunds":[{}]}}`)}, 1,
			admin.ErrInvalid},
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("a", perMinute("requests", 7))
			f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
				if _, is := req.(*leasedv1.StatusRequest); is {
					return &leasedv1.StatusResponse{RulesVersion: 8}, nil
				}
				if r, is := req.(*leasedv1.ExportLedgerRequest); is && len(r.GetCursor()) > 0 {
					if tt.times--; tt.times >= 0 {
						return tt.response, nil
					}
				}
				return decide()
			})
			b, err := c.Admin().Backup(within(t, time.Minute))
			if !errors.Is(err, tt.want) || (err == nil) != (len(b.Ledger.Audit) == 1) {
				t.Errorf("%s: got %v and %+v, want %v", name, err, b.Ledger, tt.want)
			}
		})
	}
}
