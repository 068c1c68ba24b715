package toolcmd

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// recordChanges records a single-node cluster under load while a second node joins and replaces the
// first.
func recordChanges(t *testing.T) traceRun {
	t.Helper()
	r := newRecorder(t, teamBudget, testcluster.Config{Spares: 1})
	ctx, stop := context.WithTimeout(t.Context(), workloadTimeout)
	defer stop()
	limiter, err := r.Limiter(ctx, "team")
	if err != nil {
		t.Fatal(err)
	}
	var load sync.WaitGroup
	admitted := make(chan struct{}, 10_000) // more than the limit admits in this test
	load.Go(func() { spend(ctx, limiter, admitted) })
	r.cluster.Load().Start("n2")
	r.cluster.Load().WaitReady()
	leased(t, "", "cluster", "remove", "n1").WantOut(t, "node n1: removed; .*")
	clitest.Sleep(2 * time.Second) // the load adds entries after the removal
	stop()
	load.Wait()
	r.stop()
	return r.read("first")
}

// TestMemberChanges checks that the trace stays valid across membership changes.
func TestMemberChanges(t *testing.T) { synctest.Test(t, testMemberChanges) }

func testMemberChanges(t *testing.T) {
	run := recordChanges(t)
	leased(t, "", "trace", "check", run.write(t)).WantOut(t, "VALID: .*")
}
