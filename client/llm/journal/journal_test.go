package journal_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/journal"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

var discard = slog.New(slog.DiscardHandler)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The backlog needs several reports. A copy of the file is what a kill would have left.
func TestSpendOfAnOutageIsRecordedOnce(t *testing.T) {
	const keys = 2 * spend.MaxItems
	for _, end := range []string{"stopped", "killed", "killed after the outage"} {
		path := filepath.Join(t.TempDir(), "journal")
		synctest.Test(t, func(t *testing.T) {
			cluster := clienttest.NewCoordinator(budget.Budget{Name: "spend", Keyed: true,
				Rules:  budget.Rules{Degraded: budget.DegradedOpen},
				Limits: []budget.Limit{{Metric: spend.Cost, Amount: 1000, Align: budget.AlignMonth}}})
			defer cluster.Close()
			first := cluster.Client()
			teams := must(first.Keyed(t.Context(), "spend"))
			j := must(journal.Start(path, first, discard))
			cluster.Stop()
			for i := range keys {
				teams.For(fmt.Sprint(i)).Internal().Wallet().Unreserved(0).Settle(7, false)
			}
			if end != "stopped" {
				time.Sleep(2500 * time.Millisecond) //nolint:forbidigo // in a synctest bubble
				must(0, os.WriteFile(path+".copy", must(os.ReadFile(path)), 0o600))
				path += ".copy"
			}
			if end == "killed after the outage" {
				cluster.Start()
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			want := budget.Credits(7 * keys)
			if end == "stopped" { // after a timeout, with a request that is still being cancelled
				cancel()
				w := teams.For("0").Internal().Wallet()
				last := must(w.Reserve(t.Context(), wallet.Request{Amount: 5}))
				time.AfterFunc(time.Millisecond, func() { last.Settle(5, true) })
				want += 5
			}
			must(0, j.Close(ctx))
			cluster.Start()
			for range 2 {
				next := cluster.Client()
				j = must(journal.Start(path, next, discard))
				time.Sleep(5 * time.Second) //nolint:forbidigo // in a synctest bubble
				must(0, j.Close(t.Context()))
				page := must(next.Admin().Usage(t.Context(), "spend", admin.UsageQuery{Sum: true}))
				if len(page.Rows) != 1 || page.Rows[0].Used != want {
					t.Errorf("%s: got %+v, want %d", end, page.Rows, want)
				}
			}
		})
	}
}

func TestUnusableFilesAreRejected(t *testing.T) {
	used, text := filepath.Join(t.TempDir(), "journal"), filepath.Join(t.TempDir(), "text")
	must(0, os.WriteFile(text, []byte("some text"), 0o600))
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator()
		defer cluster.Close()
		c := cluster.Client()
		j := must(journal.Start(used, c, discard))
		for path, want := range map[string]string{used: "is in use", text: "is not usable"} {
			if _, err := journal.Start(path, c, discard); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		must(0, j.Close(t.Context()))
	})
}
