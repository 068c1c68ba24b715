package journal_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/journal"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// fixture is a client with a journal and one account.
type fixture struct {
	cluster *clienttest.Coordinator
	client  *client.Client
	wallet  *wallet.Wallet
	journal *journal.Journal
	path    string
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "spend", Keyed: true,
		Rules:  budget.Rules{Degraded: budget.DegradedOpen},
		Limits: []budget.Limit{{Metric: spend.Cost, Amount: 1000, Align: budget.AlignMonth}}})
	t.Cleanup(func() { cluster.Close() })
	c := cluster.Client()
	w := must(c.Keyed(t.Context(), "spend")).For("team").Internal().Wallet()
	path := filepath.Join(t.TempDir(), "journal")
	return fixture{cluster, c, w, must(journal.Start(path, c, discard)), path}
}

// checkReplay ends the outage, and checks the spend after a new client has replayed a journal.
func (f fixture) checkReplay(t *testing.T, path string, want budget.Credits) {
	t.Helper()
	f.wallet.Reporter.Abandon()
	f.cluster.Start()
	next := f.cluster.Client()
	j := must(journal.Start(path, next, discard))
	time.Sleep(5 * time.Second) //nolint:forbidigo // in a synctest bubble
	must(0, j.Close(t.Context()))
	page := must(next.Admin().Usage(t.Context(), "spend", admin.UsageQuery{Sum: true}))
	if len(page.Rows) != 1 || page.Rows[0].Used != want {
		t.Errorf("got %+v, want %d", page.Rows, want)
	}
}

// A copy of the file is what a kill would have left.
func TestKillDuringCloseKeepsSpend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.cluster.Stop()
		f.wallet.Unreserved(0).Settle(7, false)
		time.AfterFunc(2500*time.Millisecond, func() {
			must(0, os.WriteFile(f.path+".copy", must(os.ReadFile(f.path)), 0o600))
		})
		must(0, f.journal.Close(t.Context()))
		f.checkReplay(t, f.path+".copy", 7)
	})
}

func TestCloseWaitsUntilTheLastSettlement(t *testing.T) {
	for _, kind := range []string{"hold", "fail-open", "unreserved"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				if kind == "fail-open" {
					f.cluster.Stop()
				}
				var last *wallet.Reservation
				if kind == "unreserved" {
					last = f.wallet.Unreserved(0)
				} else {
					last = must(f.wallet.Reserve(t.Context(), wallet.Request{Amount: 50}))
				}
				f.cluster.Stop()
				time.AfterFunc(time.Millisecond, func() { last.Settle(5, false) })
				expired, cancel := context.WithCancel(t.Context())
				cancel()
				start := time.Now()
				must(0, f.journal.Close(expired))
				if waited := time.Since(start); waited != time.Millisecond {
					t.Errorf("Close took %v, want 1ms", waited)
				}
				f.checkReplay(t, f.path, 5)
			})
		})
	}
}

// onWrite is a writer that calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) { f(); return len(p), nil }

// Close logs a warning after it has saved the backlog, and the request settles at that point.
func TestSettlementDuringTheFinalSaveIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		must(0, f.journal.Close(t.Context()))
		f.cluster.Stop()
		f.wallet.Unreserved(0).Settle(7, false)
		late := f.wallet.Unreserved(0)
		log := slog.New(slog.NewTextHandler(onWrite(func() { late.Settle(5, false) }), nil))
		must(0, must(journal.Start(f.path, f.client, log)).Close(t.Context()))
		f.checkReplay(t, f.path, 12)
	})
}

func TestCloseDoesNotWaitForAJobOfAnInvalidAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		invalid := wallet.Wallet{Reporter: f.wallet.Reporter,
			Account: func() spend.Account { return spend.Account{} }}
		invalid.Unreserved(0).Detach(spend.JobID{1}, "")
		start := time.Now()
		must(0, f.journal.Close(t.Context()))
		if waited := time.Since(start); waited != 0 {
			t.Errorf("Close took %v, want 0s", waited)
		}
	})
}
