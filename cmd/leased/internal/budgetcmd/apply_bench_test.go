//go:build integration

package budgetcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/test/testcluster"
)

// BenchmarkApplyKeys applies a file with plan assignments twice to a new node. The time per key
// must not grow with the number of keys.
func BenchmarkApplyKeys(b *testing.B) {
	for _, keys := range []int{20_000, 200_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) {
			dir := b.TempDir()
			for name, text := range map[string]string{"keys.csv": customersCSV(keys),
				"budgets.yaml": strings.TrimSpace(plannedBudget) + "\n  keys_file: keys.csv\n"} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					b.Fatal(err)
				}
			}
			for b.Loop() {
				b.StopTimer()
				c := testcluster.New(b, testcluster.Config{Mode: testcluster.Loopback, Nodes: 1})
				b.StartTimer()
				for range 2 {
					r := program.RunContext(b.Context(), "", "budget", "apply", "-f",
						filepath.Join(dir, "budgets.yaml"), "--endpoints", c.Endpoints()[0])
					if r.Code != cli.ExitOK {
						b.Fatal(r.Err)
					}
				}
				b.StopTimer()
				c.Close()
				b.StartTimer()
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*keys), "µs/key")
		})
	}
}
