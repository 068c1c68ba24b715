package toolcmd

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// spend admits one credit after the other until ctx ends, and signals each admission.
func spend(ctx context.Context, l *client.Limiter, admitted chan<- struct{}) {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		if d, _ := decide(attempt, l, 1); !d.Allowed() {
			clitest.Sleep(10 * time.Millisecond)
		} else {
			select {
			case admitted <- struct{}{}:
			case <-ctx.Done():
			}
		}
		cancel()
	}
}

const teamBudget = "budgets: [{name: team, limits: [{metric: requests, amount: 60, per: 1s}]}]"

// recordRestore backs a cluster up under load, lets it run on, and then replaces it by a restored
// one. The limiters must continue with new sessions. It returns the traces of both clusters.
func recordRestore(t *testing.T) (old, restored traceRun) {
	t.Helper()
	r := newRecorder(t, teamBudget, testcluster.Config{})
	ctx, stop := context.WithTimeout(t.Context(), workloadTimeout)
	defer stop()
	var limiters []*client.Limiter
	var tasks sync.WaitGroup
	admitted := make(chan struct{})
	// load adds limiters, and waits for admissions.
	load := func(more, admissions int) {
		for range more {
			l, err := r.Limiter(ctx, "team")
			if err != nil {
				t.Fatal(err)
			}
			limiters = append(limiters, l)
			tasks.Go(func() { spend(ctx, l, admitted) })
		}
		for i := range admissions {
			select {
			case <-admitted:
			case <-ctx.Done():
				t.Fatalf("got %d of %d admissions", i, admissions)
			}
		}
	}
	load(4, 30)
	backup := leased(t, "", "cluster", "backup", "-")
	load(1, 30) // a session that is not in the backup
	r.cluster.Load().Stop("n1")
	r.startCluster("restored", testcluster.Config{})
	leased(t, backup.Out, "cluster", "restore", "-").WantOut(t, ".*is restored: 1 budget, .*")
	load(0, 40)
	for _, l := range limiters {
		testcluster.Eventually(t, "a session of the new cluster", func() bool {
			return uint64(l.Status().Session) >= fsm.SerialJump
		})
	}
	stop()
	tasks.Wait()
	r.stop()
	return r.read("first"), r.read("restored")
}

// TestClientFollowsEveryRestore: a client ignored a second restore of one backup, a restore of an
// older generation, and the second of two restores during which it was idle.
func TestClientFollowsEveryRestore(t *testing.T) { synctest.Test(t, testClientFollowsEveryRestore) }

func testClientFollowsEveryRestore(t *testing.T) {
	r := newRecorder(t, teamBudget, testcluster.Config{})
	defer r.stop()
	restores, sessions := 0, map[uint64]bool{}
	restore := func(backup string) (next string) {
		r.cluster.Load().Stop("n1")
		restores++
		r.startCluster(fmt.Sprint("restored", restores), testcluster.Config{})
		leased(t, backup, "cluster", "restore", "-").WantOut(t, ".*is restored: 1 budget, .*")
		return leased(t, "", "cluster", "backup", "-").Out
	}
	admit := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		l, err := r.Limiter(ctx, "team")
		if err == nil {
			err = l.Wait(ctx, 1)
		}
		if err != nil {
			t.Fatalf("after %d restores: %v", restores, err)
		}
		// The earlier limiters are still open, and must not share a session with this one.
		id := uint64(l.Status().Session)
		if sessions[id] {
			t.Errorf("after %d restores: session %d was issued again", restores, id)
		}
		sessions[id] = true
	}
	admit()
	original := leased(t, "", "cluster", "backup", "-").Out
	for range 2 {
		restore(original)
		admit()
	}
	restore(restore(restore(original)))
	admit()
	restore(original)
	admit()
}

// TestTraceOfRepeatedRestore: the trace checker took the sessions of a second restore of one backup
// for sessions of the first, because their IDs are close.
func TestTraceOfRepeatedRestore(t *testing.T) { synctest.Test(t, testTraceOfRepeatedRestore) }

func testTraceOfRepeatedRestore(t *testing.T) {
	r := newRecorder(t, teamBudget, testcluster.Config{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	backup := leased(t, "", "cluster", "backup", "-").Out
	for _, name := range []string{"earlier", "later"} {
		r.cluster.Load().Stop("n1")
		r.startCluster(name, testcluster.Config{})
		leased(t, backup, "cluster", "restore", "-").WantOut(t, ".*is restored: 1 budget, .*")
		l, err := r.Limiter(ctx, "team")
		if err == nil {
			err = l.Wait(ctx, 1)
		}
		if err != nil {
			t.Errorf("the %s restore: %v", name, err)
		}
	}
	r.stop()
	earlier, later := r.read("earlier").write(t), r.read("later").write(t)
	leased(t, "", "trace", "check", later).WantOut(t, `VALID: .*`)
	leased(t, "", "trace", "check", earlier, "--successor", later).WantOut(t, `VALID: .*`)
	if r := leased(t, "", "trace", "check", earlier); r.Code != cli.ExitUnknown ||
		!strings.Contains(r.Out, "with --successor") {
		t.Errorf("the earlier cluster without its successor: %+v", r)
	}
	// A cluster's own files exempt none of its sessions.
	leased(t, "", "trace", "check", later, "--successor", later).WantOut(t,
		`VALID: .* 1 recorded admission.*`)
}

// TestRestoreUnderLoad checks that limiters continue with new sessions on a restored cluster, and
// that the traces of both clusters are valid.
func TestRestoreUnderLoad(t *testing.T) { synctest.Test(t, testRestoreUnderLoad) }

func testRestoreUnderLoad(t *testing.T) {
	old, restored := recordRestore(t)
	oldDir, newDir := old.write(t), restored.write(t)
	leased(t, "", "trace", "check", newDir).WantOut(t,
		`VALID: .*partial\..*Not checked: [\d,]+ credits of the cluster that this one was .*`)
	leased(t, "", "trace", "check", oldDir, "--successor", newDir).WantOut(t,
		`VALID: .*partial\..*Not checked: [\d,]+ credits of the cluster that was restored .*`)
	if r := leased(t, "", "trace", "check", oldDir); r.Code != cli.ExitUnknown ||
		!strings.Contains(r.Out, "with --successor") {
		t.Errorf("the old cluster without its successor: %+v", r)
	}
	leased(t, "", "trace", "check", oldDir, "--successor", oldDir).WantError(t, cli.ExitUsage,
		"the successor's files, such as .*, show no restore from a backup: .*")
	for _, args := range [][]string{{newDir}, {oldDir, "--successor", newDir}} {
		if report := checkJSON(t, args...); report.Credits < 39 {
			t.Errorf("%q: got %d checked credits, want at least 39", args, report.Credits)
		}
	}
	if err := checkAdmissionOrder(restored); err != nil {
		t.Error(err)
	}
}

// checkAdmissionOrder checks that every admission on the old cluster's leases precedes the first on
// the new cluster's.
func checkAdmissionOrder(run traceRun) error {
	var last, first int64
	for _, e := range run.all(ofKind(trace.KindAdmit)) {
		if e.Session < fsm.SerialJump {
			last = max(last, e.Last)
		} else if first == 0 || e.First < first {
			first = e.First
		}
	}
	if last == 0 || first == 0 || first <= last {
		return fmt.Errorf("the last admission on an old lease was at %d, the first on a new one at %d",
			last, first)
	}
	return nil
}
