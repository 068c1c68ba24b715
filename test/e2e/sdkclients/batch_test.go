//go:build sdkclients

package sdkclients

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/test/testcluster"
)

const (
	// maxOvertaken bounds the earlier calls of a key that are still waiting when one is admitted.
	// A key has up to 64 requests in flight, which race to the agent and back.
	maxOvertaken = 63
	// batchTimeout turns a hang or quadratic time into a failure.
	batchTimeout = 15 * time.Minute
)

var batchCalls = flag.Int("batch-calls", 100_000, "the calls of each batch job, a multiple of 100")

// batchJob is the argument of batch.py and batch.mjs. Call i uses key i modulo Keys.
type batchJob struct {
	URL    string `json:"url"`
	Budget string `json:"budget"`
	Op     string `json:"op"`
	Calls  int    `json:"calls"`
	Keys   int    `json:"keys"`
}

// batchReport is what they print when half of the calls are admitted, and at the end.
type batchReport struct {
	Admitted, Overtaken, Descriptors int
	FailedOpen                       int `json:"failed_open"`
	Error                            string
}

// TestBatchJobs starts all calls of a job at once, in a process that may open 256 files, and
// restarts the agent halfway. It takes minutes: run make sdk-batch.
func TestBatchJobs(t *testing.T) {
	calls := *batchCalls
	perSecond := func(amount int) object {
		return object{"metric": "requests", "kind": "sliding", "amount": amount, "per": "1s"}
	}
	for _, c := range []struct {
		op    string
		keys  int
		limit object
	}{
		{"wait", calls / 100, perSecond(2)},
		{"wait", 1, perSecond(2000)},
		{"wait", calls, perSecond(1)},
		{"reserve", calls / 100, perSecond(2)},
		{"slot", calls / 100, object{"metric": "jobs", "kind": "slots", "amount": 1, "per": "10s"}},
	} {
		for language, program := range map[string]string{
			"python": "python3 batch.py", "typescript": "node batch.mjs",
		} {
			t.Run(fmt.Sprintf("%s/%s-%d-keys", language, c.op, c.keys), func(t *testing.T) {
				w := newWorld(t)
				w.put(t, "batch", object{"keyed": true, "limits": []any{c.limit}})
				w.runBatch(t, program, batchJob{Budget: "batch", Op: c.op, Calls: calls, Keys: c.keys})
			})
		}
	}
}

func (w *world) runBatch(t *testing.T, program string, job batchJob) {
	first := w.startAgent(t, testcluster.ReserveAddress(t))
	job.URL = "http://" + first.address
	argument, err := json.Marshal(job)
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), batchTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", "ulimit -n 256 && exec "+program+` "$0"`,
		string(argument))
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../../sdk/python/src", "LEASED_TOKEN=app")
	began, reports := time.Now(), json.NewDecoder(Start(t, cmd))

	var got batchReport
	must(t, reports.Decode(&got))
	if got.Error != "" {
		t.Fatalf("before the restart: got %+v, want no error", got)
	}
	must(t, first.process.Signal(syscall.SIGTERM))
	_, err = first.process.Wait()
	must(t, err)
	w.startAgent(t, first.address)
	must(t, reports.Decode(&got))
	must(t, cmd.Wait())

	state := cmd.ProcessState
	t.Logf("%+v in %s, CPU time %s, ru_maxrss %d", got, time.Since(began),
		state.UserTime()+state.SystemTime(), state.SysUsage().(*syscall.Rusage).Maxrss)
	if got.Admitted != job.Calls || got.FailedOpen > 0 || got.Error != "" {
		t.Errorf("got %+v, want %d calls admitted by the agent", got, job.Calls)
	}
	if got.Overtaken > maxOvertaken {
		t.Errorf("a call overtook %d calls of its key, want at most %d", got.Overtaken, maxOvertaken)
	}
}
