//go:build integration

package budgetcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/test/testcluster"
)

// BenchmarkKeyImport imports plan assignments from CSV into a new cluster of three node processes.
func BenchmarkKeyImport(b *testing.B) {
	for _, keys := range []int{20_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) {
			file := customersCSV(keys)
			for b.Loop() {
				b.StopTimer()
				c := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3})
				command := func(stdin, line string) string {
					line += " --endpoints " + strings.Join(c.Endpoints(), ",")
					r := program.RunContext(b.Context(), stdin, strings.Fields(line)...)
					if r.Code != cli.ExitOK {
						b.Fatal(r.Err)
					}
					return r.Out
				}
				command(plannedBudget, "budget apply -f -")
				b.StartTimer()
				command(file, "key import saas -")
				b.StopTimer()
				if rows := strings.Count(command("", "key export saas"), "\n"); rows != keys+1 {
					b.Fatalf("the export has %d rows, want %d", rows, keys+1)
				}
				c.Close()
				b.StartTimer()
			}
			b.ReportMetric(b.Elapsed().Seconds()/float64(b.N), "s/import")
			b.ReportMetric(float64(keys*b.N)/b.Elapsed().Seconds(), "keys/s")
		})
	}
}
