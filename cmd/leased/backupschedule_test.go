package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestScheduledBackups: the schedule outlasts an outage, and its newest file can be restored.
func TestScheduledBackups(t *testing.T) {
	inCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir := filepath.Join(t.TempDir(), "backups")
		wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
		wantOut(t, leased(t, "", "cluster", "schedule-backups", dir, "--once"),
			`backup \S+leased-20000101T\d{6}Z-[0-9a-f]{8}\.json is written and verified\n`)

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan result)
		go func() {
			done <- leasedWithin(ctx, "", "cluster", "schedule-backups", dir, "--interval", "20s",
				"--keep", "2", "--timeout", "2s")
		}()
		sleep(30 * time.Second)
		c.Stop("n1")
		sleep(20 * time.Second)
		c.Start("n1")
		sleep(20 * time.Second)
		cancel()
		r := <-done
		if r.code != exitOK || strings.Count(r.err, "backup written") != 2 ||
			strings.Count(r.err, "backup failed") != 1 {
			t.Errorf("got %+v, want two backups and one failure", r)
		}
		files, err := filepath.Glob(filepath.Join(dir, "*"))
		if err != nil || len(files) != 2 {
			t.Fatalf("got %q, %v, want two files", files, err)
		}
		c.Stop("n1")
		startCluster(t, testcluster.Config{})
		wantOut(t, leased(t, "", "cluster", "restore", files[1]), `.*is restored: 2 budgets.*`)
	})
}

func TestScheduleFlagsAreValidated(t *testing.T) {
	offline(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	writeFile(t, file, nil)
	for want, args := range map[string][]string{
		`--keep is 0: it must be at least 1`:         {dir, "--keep", "0"},
		`--interval is 10ms: it must be at least 1s`: {dir, "--interval", "10ms"},
		`--once exits after one backup: .*`:          {dir, "--once", "--interval", "1h"},
		`--metrics-listen .*`:                        {dir, "--metrics-listen", "7105"},
		`--endpoints: .*`:                            {dir, "--endpoints", "no port"},
		`backup directory: .*`:                       {file},
	} {
		wantError(t, leased(t, "", append([]string{"cluster", "schedule-backups"}, args...)...),
			exitUsage, want)
	}
}
