package clustercmd

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testcluster"
)

var backupKeys = flag.Int("backup.keys", 20_000, "keys of BenchmarkBackupAndRestore")

// BenchmarkBackupAndRestore restores keys that each have a plan and usage, and backs them up again.
func BenchmarkBackupAndRestore(b *testing.B) { benchmarkBackupAndRestore(b, false) }

// BenchmarkBackupAndRestoreLedger adds the records of addLedgerRecords.
func BenchmarkBackupAndRestoreLedger(b *testing.B) { benchmarkBackupAndRestore(b, true) }

func benchmarkBackupAndRestore(b *testing.B, ledger bool) {
	const month = 30 * 24 * time.Hour
	source := admin.Backup{DriftPPM: 5000, Budgets: []budget.Budget{{Name: "quota", Keyed: true,
		Limits: []budget.Limit{{Metric: "calls", Amount: 100, Per: month}},
		Plans: []budget.Plan{
			{Name: "pro", Limits: []budget.LimitAmount{{Metric: "calls", Amount: 1000}}}}}}}
	for i := range *backupKeys {
		key := fmt.Sprintf("tenant-%07d", i)
		source.Keys = append(source.Keys,
			admin.BackupKey{Budget: "quota", KeySettings: budget.KeySettings{Key: key, Plan: "pro"}})
		source.Usage = append(source.Usage, admin.BackupUsage{Budget: "quota",
			CarriedUsage: budget.CarriedUsage{Key: key,
				Charges: []budget.CarriedCharge{{N: 7, For: month}}}})
		if ledger {
			addLedgerRecords(&source.Ledger, i, key)
		}
	}
	source.Seal(time.Now())
	file := source.Encode()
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
		if err != nil || len(again.Keys) != *backupKeys || len(again.Usage) != *backupKeys ||
			len(again.Ledger.Debts) != len(source.Ledger.Debts) ||
			len(again.Ledger.CreditIDs) != len(source.Ledger.CreditIDs) {
			b.Fatalf("got %d keys and %d accounts, %v", len(again.Keys), len(again.Usage), err)
		}
		b.ReportMetric(float64(len(again.Encode()))/float64(*backupKeys), "file-B/key")
		b.ReportMetric(time.Since(began).Seconds(), "backup-s")
		c.Close()
	}
}

// addLedgerRecords gives key number i a day of history. Every second key gets a debt, and every
// tenth the id of a credit.
func addLedgerRecords(l *backup.Ledger, i int, key string) {
	if i%backup.MaxHistoryKeys == 0 {
		l.History = append(l.History, backup.History{Budget: "quota", Metric: "calls",
			Retention: budget.History{Days: 62}, Day: int32(time.Now().Unix() / 86400),
			Series: []backup.Series{{Hour: backup.WholeDay}}})
	}
	h := &l.History[len(l.History)-1]
	h.Keys, h.Series[0].Used = append(h.Keys, key), append(h.Series[0].Used, 7)
	if i%2 == 0 {
		l.Debts = append(l.Debts, backup.Balance{Budget: "quota", Key: key, N: 3, For: 24 * time.Hour})
	}
	if i%10 == 0 {
		l.CreditIDs = append(l.CreditIDs, backup.CreditID{
			ID: backup.Hash{byte(i), byte(i >> 8), byte(i >> 16)}, Limits: []backup.LimitCredit{
				{Limit: budget.Limit{Metric: "calls", Kind: budget.KindWindow, Amount: 1, Per: time.Hour}}}})
	}
}
