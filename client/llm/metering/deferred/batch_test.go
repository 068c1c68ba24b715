package deferred_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
)

// env is a fake provider, and a coordinator that limits its queued batch jobs to a million tokens.
type env struct {
	t           *testing.T
	coordinator *clienttest.Coordinator
	base        http.RoundTripper
}

var slidingQueue = budget.Limit{Metric: "queued_kilotokens", Kind: budget.KindSliding, Amount: 1000,
	Per: 24 * time.Hour}

func withEnv(t *testing.T, test func(t *testing.T, e *env)) {
	t.Helper()
	withLimits(t, []budget.Limit{slidingQueue}, test)
}

// withLimits is withEnv for another budget.
func withLimits(t *testing.T, limits []budget.Limit, test func(t *testing.T, e *env)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		e := &env{t: t, base: provider.Pipe(t, provider.New(provider.Config{}))}
		e.coordinator = clienttest.NewCoordinator(budget.Budget{Name: "jobs", Limits: limits})
		defer e.coordinator.Close()
		test(t, e)
	})
}

// wantQueued checks the queued kilotokens. Each new limiter also leases one.
func (e *env) wantQueued(when string, queued budget.Credits) {
	e.t.Helper()
	status, err := e.coordinator.Client().Admin().GetBudget(e.t.Context(), "jobs", "")
	if err != nil {
		e.t.Fatal(err)
	}
	var used budget.Credits
	for _, l := range status.Limits {
		if l.Limit.Metric == slidingQueue.Metric {
			used = l.Used
		}
	}
	if used < queued || used > queued+5 {
		e.t.Errorf("%s: %d thousand tokens are queued, want %d", when, used, queued)
	}
}

// process submits and reads jobs through its own transport.
type process struct {
	*env
	client    *client.Client
	limiter   *client.Limiter // nil bypasses the tracker
	transport *llm.Transport
	// crashes says when the process crashes during a submission: "before" the provider gets the
	// request, or "after" it has responded.
	crashes string
	// onResponse, if set, is called before the process gets the provider's response.
	onResponse func()
}

func (e *env) process() *process {
	e.t.Helper()
	p := &process{env: e, client: e.coordinator.Client()}
	var err error
	if p.limiter, err = p.client.Limiter(e.t.Context(), "jobs",
		p.client.Internal().WithoutBurstReserve()); err != nil {
		e.t.Fatal(err)
	}
	p.transport = &llm.Transport{Limiter: p.limiter, Base: p, MaxWait: time.Second}
	return p
}

// crash disconnects the process from the coordinator.
func (p *process) crash() { _ = p.client.Close(p.t.Context()) }

var errCrashed = errors.New("the process has crashed")

// forward sends a request through the tracker.
func (p *process) forward(r *http.Request) (*http.Response, error) {
	if p.limiter == nil {
		return p.base.RoundTrip(r)
	}
	return p.transport.RoundTrip(r)
}

// RoundTrip is the transport to the provider.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	if encoding := r.Header.Get("Accept-Encoding"); encoding != "" {
		p.t.Errorf("%s %s: the response may be compressed with %s", r.Method, r.URL, encoding)
	}
	if r.Method == http.MethodPost && p.crashes == "before" {
		p.crash()
		return nil, errCrashed
	}
	resp, err := p.base.RoundTrip(r)
	if r.Method == http.MethodPost && p.crashes == "after" {
		p.crash()
	}
	if p.onResponse != nil && !strings.Contains(r.URL.Path, "/files/") {
		p.onResponse()
	}
	return resp, err
}

// call sends a request as SDKs do. It returns the HTTP status, and the job's ID and state.
func (p *process) call(method, path, body string) (status int, id, state string) {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), method, "http://provider"+path,
		strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Accept-Encoding", "gzip, deflate, br, zstd")
	resp, err := p.forward(r)
	if errors.Is(err, errCrashed) {
		return 0, "", ""
	}
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	var job struct{ ID, Status string }
	if err := json.NewDecoder(resp.Body).Decode(&job); err != nil {
		p.t.Errorf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode, job.ID, job.Status
}

// submit submits a job of 600 thousand tokens.
func (p *process) submit() (status int, id string) {
	p.t.Helper()
	return p.submitFile("file-2400000")
}

// submitFile submits a job with an input file, whose name is its size in bytes.
func (p *process) submitFile(file string) (status int, id string) {
	p.t.Helper()
	status, id, _ = p.call(http.MethodPost, "/v1/batches", `{"input_file_id":"`+file+`"}`)
	return status, id
}

// read returns a job's state. The fake provider advances a job each time it is read.
func (p *process) read(id string) (state string) {
	p.t.Helper()
	_, _, state = p.call(http.MethodGet, "/v1/batches/"+id, "")
	return state
}

// finish reads a job until it has ended.
func (p *process) finish(id string) {
	p.t.Helper()
	for range 5 {
		if p.read(id) == "completed" {
			return
		}
	}
	p.t.Errorf("job %s does not end", id)
}

// TestJobsOutliveTheirProcess: a restarted gateway forgot the jobs that it had submitted, and the
// provider rejected the next ones. Another gateway that saw them end released nothing.
func TestJobsOutliveTheirProcess(t *testing.T) {
	for name, other := range map[string]budget.Limit{
		"window": {Metric: "requests", Amount: 1000, Per: time.Minute},
		"bucket": {Metric: "requests", Kind: budget.KindBucket, Amount: 600, Burst: 100,
			Per: time.Minute},
		"small burst": {Metric: "requests", Kind: budget.KindBucket, Amount: 6000, Burst: 1,
			Per: time.Minute},
		"concurrency": {Metric: "concurrent", Kind: budget.KindSlots, Amount: 5, Per: time.Minute},
	} {
		t.Run(name, func(t *testing.T) { testJobsOutliveTheirProcess(t, other) })
	}
}

func testJobsOutliveTheirProcess(t *testing.T, limit budget.Limit) {
	t.Helper()
	withLimits(t, []budget.Limit{slidingQueue, limit}, func(t *testing.T, e *env) {
		first, other := e.process(), e.process()
		_, id := first.submit()
		first.crash()
		restarted := e.process()
		for name, p := range map[string]*process{"restarted": restarted, "other": other} {
			if status, _ := p.submit(); status != http.StatusTooManyRequests {
				t.Errorf("%s: a job that does not fit got %d", name, status)
			}
			if state := p.read(id); state == "completed" {
				t.Fatal("the job has ended too early")
			}
		}
		e.wantQueued("while the job runs", 600)
		other.finish(id)
		e.wantQueued("once its end was seen", 0)
		restarted.finish(id)
		if status, _ := restarted.submit(); status != http.StatusOK {
			t.Errorf("a job that fits got %d", status)
		}
		e.wantQueued("with another job", 600)
	})
}

// TestJobIsReleasedOnce, although several processes see it end, some of them repeatedly.
func TestJobIsReleasedOnce(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		first, other := e.process(), e.process()
		_, id := first.submit()
		other.finish(id)
		_, next := other.submit()
		time.Sleep(time.Minute) //nolint:forbidigo // in a bubble
		first.finish(id)
		e.wantQueued("with the next job", 600)
		time.Sleep(3 * time.Minute) //nolint:forbidigo // in a bubble
		e.wantQueued("after "+next+" has ended without being read", 0)
	})
}

// TestCrashDuringSubmission: a job without a record counts until its hold expires.
func TestCrashDuringSubmission(t *testing.T) {
	for _, when := range []string{"before", "after"} {
		withEnv(t, func(_ *testing.T, e *env) {
			p := e.process()
			p.crashes = when
			p.submit()
			e.wantQueued("after a crash "+when+" the call", 600)
			sleep(27 * time.Hour)
			e.wantQueued("after 27 hours", 0)
		})
	}
}

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // in a synctest bubble

// TestJobSeenBeforeSubmissionReturns: another process reads a job before its submitter has the
// response. The job counts once.
func TestJobSeenBeforeSubmissionReturns(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		first, other := e.process(), e.process()
		for _, id := range []string{"batch_0", "batch_1"} {
			first.onResponse = func() { other.read(id) }
			first.submitFile("file-1200000")
			sleep(3 * time.Second)
			e.wantQueued("while "+id+" runs", 300)
			other.finish(id)
			e.wantQueued("once "+id+" has ended", 0)
		}
	})
}

// A gateway of release 0.5.0 stores a job's hold under an ID that it derives from the job's.
func TestJobOfTheLastReleaseIsReleased(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		old, p := e.process(), e.process()
		old.limiter = nil
		_, id := old.submit()
		sum := sha256.Sum256([]byte("batch job\x00jobs\x00provider\x00job\x00" + id))
		_, err := old.client.Reservations().Reserve(t.Context(),
			client.ReservationID(hex.EncodeToString(sum[:16])), "jobs",
			client.Cost{"queued_kilotokens": 100})
		if err != nil {
			t.Fatal(err)
		}
		p.read(id)
		e.wantQueued("while the job runs", 100)
		p.finish(id)
		e.wantQueued("once the job has ended", 0)
	})
}

func TestJobWithoutLeasedCountsOnceItIsRead(t *testing.T) {
	withEnv(t, func(_ *testing.T, e *env) {
		outside, first, other := e.process(), e.process(), e.process()
		outside.limiter = nil
		_, id := outside.submitFile("file-1200000")
		first.read(id)
		other.read(id)
		e.wantQueued("while the job runs", 300)
		other.finish(id)
		e.wantQueued("once the job has ended", 0)
	})
}

// The jobs of a process that had exited no longer counted toward a concurrency limit.
func TestConcurrencyLimitCountsTheJobsOfAnExitedProcess(t *testing.T) {
	slots := budget.Limit{Metric: "queued_kilotokens", Kind: budget.KindSlots, Amount: 1000,
		Per: 10 * time.Second}
	for _, downtime := range []time.Duration{0, time.Minute} {
		withLimits(t, []budget.Limit{slots}, func(t *testing.T, e *env) {
			first := e.process()
			_, id := first.submit()
			first.crash()
			sleep(downtime)
			restarted := e.process()
			restarted.transport.MaxWait = 40 * time.Second // in which the slots expire
			if status, _ := restarted.submit(); status != http.StatusTooManyRequests {
				t.Errorf("after %s: a job that does not fit got %d", downtime, status)
			}
			e.wantQueued("while the job runs", 600)
			e.process().finish(id)
			if status, _ := restarted.submit(); status != http.StatusOK {
				t.Errorf("after %s: a job that fits got %d", downtime, status)
			}
			e.wantQueued("with the next job", 600)
		})
	}
}

func TestWaitingJobDoesNotHoldUpOtherRequests(t *testing.T) {
	requests := budget.Limit{Metric: "requests", Amount: 1000, Per: time.Minute}
	withLimits(t, []budget.Limit{slidingQueue, requests}, func(t *testing.T, e *env) {
		p := e.process()
		p.transport.MaxWait = time.Hour
		p.submit()
		admitted := make(chan int)
		go func() {
			status, _ := p.submit()
			admitted <- status
		}()
		sleep(time.Second)
		start := time.Now()
		err := p.limiter.WaitCost(t.Context(), client.Cost{"requests": 1})
		if err != nil || time.Since(start) > time.Second {
			t.Errorf("another request got %v after %s", err, time.Since(start))
		}
		if status := <-admitted; status != http.StatusOK {
			t.Errorf("the job got %d after the first one had ended", status)
		}
	})
}

// TestStaleStatusIsIgnored: a delayed response shows a released job as running.
func TestStaleStatusIsIgnored(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		first, other, late := e.process(), e.process(), e.process()
		_, id := first.submit()
		late.onResponse = func() { other.finish(id) }
		if state := late.read(id); state == "completed" {
			t.Fatal("the status is not stale")
		}
		sleep(61 * time.Second) // for one poll
		e.wantQueued("once its end was seen", 0)
	})
}

// TestFullQueueIsRefreshed: no process polls a job after its submitter has crashed, so the next
// submission finds out that it has ended.
func TestFullQueueIsRefreshed(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		crashed, untracked := e.process(), e.process()
		_, id := crashed.submit()
		crashed.crash()
		untracked.limiter = nil
		untracked.finish(id)
		e.wantQueued("before any tracker has seen the end", 600)
		if status, _ := e.process().submit(); status != http.StatusOK {
			t.Errorf("got %d", status)
		}
		e.wantQueued("with the next job", 600)
	})
}

// TestAbandonedJobExpires after a day.
func TestAbandonedJobExpires(t *testing.T) {
	withEnv(t, func(t *testing.T, e *env) {
		crashed := e.process()
		crashed.submit()
		crashed.crash()
		time.Sleep(24 * time.Hour) //nolint:forbidigo // in a bubble
		e.wantQueued("after a day", 600)
		time.Sleep(3 * time.Hour) //nolint:forbidigo // in a bubble
		e.wantQueued("after 27 hours", 0)
	})
}
