package model

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/testing/testseed"
	"github.com/leased-io/leased/internal/testing/tier"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/trace"
)

// TestDirectDecisions plays scripts whose calls are mostly direct decisions, and checks their
// traces.
func TestDirectDecisions(t *testing.T) {
	tier.Long(t)
	const scripts = 5
	direct := int64(0)
	for seed := range testseed.Range(t, scripts) {
		fmt.Println("seed", seed)
		r := playTraced(t, generateDirect(seed))
		if direct += r.Direct; r.Property != "" {
			t.Fatal(report(t, seed, generateDirect(seed), r, playTraced))
		}
	}
	if t.Logf("%d requests were decided directly", direct); direct == 0 {
		t.Error("the scripts do not exercise direct decisions")
	}
}

// An edit added a burst, which is a second limit with the same metric and period. The trace checker
// took its smaller debt for a forgotten debt of the first limit.
func TestTraceOfDebtAfterAddedBurst(t *testing.T) {
	s := must(parse("put weight=2\nDurableTryReserve n=2\nRecord n=2\nput kind=sliding burst=2"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// A debt moved to another period, was repaid in part, and moved back. The trace checker still had
// the whole debt under the first period.
func TestTraceOfDebtAfterRevertedEdit(t *testing.T) {
	s := must(parse("put\ntraffic\noverride\nRecord n=2 repeat=3\npatch per=2s\nput"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// An inline limit was denied through a session. The trace lacked the session's amount, so the trace
// checker compared the denial with the budget's.
func TestTraceOfDenialUnderSessionAmount(t *testing.T) {
	s := must(parse("ServiceInline\nrevoke\nServiceInline\nrecover\nServiceInline repeat=8"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// An edit made the trace name the default key template. The trace checker took that for a new
// template, and charged each key with the leases of all keys.
func TestTraceOfDefaultTemplateAfterEdit(t *testing.T) {
	for _, text := range []string{
		"put keys=plain\nDecideCost key=k3\nput keys=template\npatch keys=plain\nDebit repeat=8",
		"put keys=plain\nServiceReserve n=3\nput keys=plain kind=sliding weight=2\n" +
			"DecideCost key=k3\nServiceCheck key=k3",
	} {
		if r := playTraced(t, must(parse(text))); r.Property != "" {
			t.Error(r.Message)
		}
	}
}

// A debit takes no slot. The trace checker expected as many slots as credits of the parent.
func TestTraceOfDebitWithSlotsAndParent(t *testing.T) {
	s := must(parse("put budget=team\nput parent=yes kind2=slots\nTrySlot\nDebit"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// A lease was returned while an override had lowered a token bucket below its parts. The trace
// checker dropped the refund, and rejected a grant of parts after the override.
func TestTraceOfReturnToABucketBelowItsParts(t *testing.T) {
	s := must(parse("put kind=bucket survive=1m\ntraffic client=2 time=11s\n" +
		"Spend option=sizing n=5\noverride amount=1 for=3s\ntraffic time=3s"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// A key on a plan got an override of 0. The trace checker shrank its bucket to the limit's burst
// while a lease was outstanding, but a blocked key keeps the size of its plan.
func TestTraceOfBlockedKeyWithPlan(t *testing.T) {
	s := must(parse("put keys=plain kind=bucket plans=both\nassign\nWaitCost n=3\nblock\n" +
		"clear-key\nDecideCost n=3"))
	if r := playTraced(t, s); r.Property != "" {
		t.Error(r.Message)
	}
}

// Shadow mode ended before a suffix began. The trace checker concluded from a wall clock that was
// ahead that the client had started later, and so could not have known that mode.
func TestTraceOfShadowModeBeforeASuffix(t *testing.T) {
	s := must(parse("put mode=shadow amount=1\nDecide repeat=3\nexit\nput amount=1000\n" +
		strings.Repeat("DurableTryReserve repeat=8\n", 6)))
	if r := playWithSuffixes(t, s, 30); r.Property != "" {
		t.Error(r.Message)
	}
}

// A budget left its shadow parent before a suffix began. The trace checker asked only whether the
// budget itself may have been in shadow mode earlier.
func TestTraceOfShadowParentBeforeASuffix(t *testing.T) {
	for _, editParent := range []string{"put budget=team\n", ""} {
		s := must(parse("put budget=team amount=1 mode=shadow\nput parent=yes\nDecide repeat=3\n" +
			editParent + "put mode=shadow amount=1000\n" +
			strings.Repeat("DurableTryReserve repeat=8\n", 6)))
		if r := playWithSuffixes(t, s, 30); r.Property != "" {
			t.Error(r.Message)
		}
	}
}

// A client started, and shadow mode ended, at the instant of a checkpoint. The trace checker
// concluded from the equal times that the client had started later.
func TestTraceOfClientStartedAtACheckpoint(t *testing.T) {
	text := must(os.ReadFile(filepath.Join("testdata", "shadow-client-at-checkpoint.txt")))
	if r := playWithSuffixes(t, must(parse(string(text))), 10); r.Property != "" {
		t.Error(r.Message)
	}
}

// generateDirect returns the script of a seed, changed so that most calls are direct decisions. The
// operator's actions, the failures and every fourth call stay as they are.
func generateDirect(seed uint64) script {
	s, random := generate(seed), rand.New(rand.NewPCG(seed, 2))
	calls := strings.Fields("Decide DecideCost DecideCost Wait WaitCost")
	for i := range s {
		switch args := s[i].args; {
		case s[i].op.params == ofBudget:
			for _, name := range []string{"sharing", "kind", "kind2"} {
				if name == "sharing" || args[name] == "slots" {
					delete(args, name)
				}
			}
			if args["keys"] == "" && args["mode"] != "strict" {
				args["keys"] = "plain"
			}
		case s[i].op.params == ofCall && random.IntN(4) > 0:
			s[i].op, args["via"] = operationNamed(pick(random, calls)), "keyed"
		}
	}
	first := step{operationNamed("DecideCost"), map[string]string{"via": "keyed", "budget": "org"}}
	return slices.Insert(s, len(parameters["budget"]), first)
}

// recording is the traces of a script. The nil recording records nothing.
type recording struct {
	dir      string
	clock    trace.Clock
	clusters []string // for each cluster, the parent of its nodes' directories
	writers  []*trace.Writer
}

// playTraced is play, and then has the trace checker verify the trace of each cluster.
func playTraced(t *testing.T, s script) result { return playWithSuffixes(t, s, 1) }

// playWithSuffixes is playTraced with a number of random suffixes to verify for each trace.
func playWithSuffixes(t *testing.T, s script, suffixes uint64) result {
	rec := &recording{dir: t.TempDir()}
	r := playRecorded(t, s, rec)
	clients := must(filepath.Glob(filepath.Join(rec.dir, "*.jsonl")))
	for _, dir := range rec.clusters {
		var files []string
		for _, node := range must(filepath.Glob(filepath.Join(dir, "*"))) {
			files = append(files, must(trace.Files(node))...)
		}
		files = append(files, clients...)
		checked := must(twin.Check(files, twin.Options{}))
		r.Direct += checked.DirectGrants
		r.FromParts += checked.PartsCredits
		r.Rounded += countEvents(files, trace.KindRound)
		if v := checked.Violation; v != nil && r.Property == "" {
			r.Property, r.Message = "trace", fmt.Sprintf("%v: %+v", v, v.Events[0].Event)
		}
		// A suffix is selected by the dates of the files, which are in virtual time and miss a skip.
		for i := range suffixes {
			if checked.Verdict != twin.Valid || r.Property != "" || r.Skipped {
				break
			}
			seed := uint64(len(s)) + checked.LastIndex + i
			if err := hosts.VerifySuffix(files, seed, twin.Options{}); err != nil {
				r.Property, r.Message = "trace", err.Error()
			}
		}
	}
	return r
}

// countEvents returns the number of events of one kind in trace files.
func countEvents(files []string, kind trace.Kind) (n int64) {
	for _, name := range files {
		reader := must(trace.Open(name))
		for e := new(trace.Event); reader.Read(e) == nil; {
			if e.Kind == kind {
				n++
			}
		}
		_ = reader.Close() // it was only read
	}
	return n
}

// start starts the recording's clock, within the bubble.
func (r *recording) start(clock *trueClock) {
	if r != nil {
		r.clock = trace.Clock{Name: "virtual", Now: clock.traceTime}
	}
}

// newCluster returns the trace directory and the clock of a new cluster's nodes.
func (r *recording) newCluster() (string, trace.Clock) {
	if r == nil {
		return "", trace.Clock{}
	}
	dir := filepath.Join(r.dir, fmt.Sprint("cluster", len(r.clusters)))
	r.clusters = append(r.clusters, dir)
	return dir, r.clock
}

// newClient returns the options that record a new client.
func (r *recording) newClient() []client.Option {
	if r == nil {
		return nil
	}
	name := fmt.Sprint("client", len(r.writers))
	w := must(trace.Create(filepath.Join(r.dir, name+".jsonl"),
		trace.Event{Run: "default", Recorder: name, Role: trace.RoleFleet}, r.clock))
	r.writers = append(r.writers, w)
	return []client.Option{client.WithTrace(w)}
}

// close closes the clients' traces, after the clients.
func (r *recording) close(t *testing.T) {
	if r == nil {
		return
	}
	for _, w := range r.writers {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	}
}
