package main

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/testcluster"
)

var backupKeys = flag.Int("backup.keys", 20_000, "keys of BenchmarkBackupAndRestore")

// BenchmarkBackupAndRestore restores keys that each have a plan and usage, and backs them up again.
func BenchmarkBackupAndRestore(b *testing.B) {
	const month = 30 * 24 * time.Hour
	backup := admin.Backup{DriftPPM: 5000, Budgets: []budget.Budget{{Name: "quota", Keyed: true,
		Limits: []budget.Limit{{Metric: "calls", Amount: 100, Per: month}},
		Plans: []budget.Plan{
			{Name: "pro", Limits: []budget.LimitAmount{{Metric: "calls", Amount: 1000}}}}}}}
	for i := range *backupKeys {
		key := fmt.Sprintf("tenant-%07d", i)
		backup.Keys = append(backup.Keys,
			admin.BackupKey{Budget: "quota", KeySettings: budget.KeySettings{Key: key, Plan: "pro"}})
		backup.Usage = append(backup.Usage, admin.BackupUsage{Budget: "quota",
			CarriedUsage: budget.CarriedUsage{Key: key,
				Charges: []budget.CarriedCharge{{N: 7, For: month}}}})
	}
	backup.Seal(time.Now())
	file := backup.Encode()
	for b.Loop() {
		c := testcluster.New(b, testcluster.Config{Mode: testcluster.Loopback})
		began := time.Now()
		parsed, err := admin.ParseBackup(file)
		if err == nil {
			_, err = c.Admin().RestoreWith(b.Context(), parsed, admin.RestoreOptions{ResumeUsage: true})
		}
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(began).Seconds(), "restore-s")
		began = time.Now()
		again, err := c.Admin().Backup(b.Context())
		if err != nil || len(again.Keys) != *backupKeys || len(again.Usage) != *backupKeys {
			b.Fatalf("got %d keys and %d accounts, %v", len(again.Keys), len(again.Usage), err)
		}
		b.ReportMetric(float64(len(again.Encode()))/float64(*backupKeys), "file-B/key")
		b.ReportMetric(time.Since(began).Seconds(), "backup-s")
		c.Close()
	}
}
