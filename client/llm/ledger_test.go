package llm_test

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

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/test/provider"
)

// yard is a provider with a queue for a million tokens, and a coordinator that counts them for all
// who hand in batch jobs.
type yard struct {
	t           *testing.T
	coordinator *clienttest.Coordinator
	base        http.RoundTripper
}

func inYard(t *testing.T, test func(t *testing.T, y *yard)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		y := &yard{t: t, base: provider.Pipe(t, provider.New(provider.Config{}))}
		y.coordinator = clienttest.NewCoordinator(budget.Budget{Name: "jobs", Limits: []budget.Limit{
			{Metric: "queued_kilotokens", Kind: budget.KindSliding, Amount: 1000, Per: 24 * time.Hour}}})
		defer y.coordinator.Close()
		test(t, y)
	})
}

// wants checks how many thousand tokens count as queued. A limiter that begins holds one as well.
func (y *yard) wants(when string, queued budget.Credits) {
	y.t.Helper()
	is, err := y.coordinator.Client().Admin().GetBudget(y.t.Context(), "jobs", "")
	if err != nil {
		y.t.Fatal(err)
	}
	if used := is.Limits[0].Used; used < queued || used > queued+5 {
		y.t.Errorf("%s: %d thousand tokens are queued, want %d", when, used, queued)
	}
}

// hand is a process that hands in jobs, and asks what has become of them.
type hand struct {
	*yard
	client    *client.Client
	transport *llm.Transport
	// crashes says when the process dies that hands in a job: "before" the provider hears of it, or
	// "after" the provider has answered.
	crashes string
	// meanwhile, if it is set, is called before the process has the provider's answer.
	meanwhile func()
}

func (y *yard) process() *hand {
	y.t.Helper()
	h := &hand{yard: y, client: y.coordinator.Client()}
	l, err := h.client.Limiter(y.t.Context(), "jobs")
	if err != nil {
		y.t.Fatal(err)
	}
	h.transport = &llm.Transport{Limiter: l, Base: h, MaxWait: time.Second}
	return h
}

// dies ends the process, which can tell the coordinator nothing any more.
func (h *hand) dies() { _ = h.client.Close(h.t.Context()) }

var errDead = errors.New("the process is dead")

// RoundTrip is the process's way to the provider.
func (h *hand) RoundTrip(r *http.Request) (*http.Response, error) {
	if packed := r.Header.Get("Accept-Encoding"); packed != "" {
		h.t.Errorf("%s %s: the answer may be packed as %s", r.Method, r.URL, packed)
	}
	if r.Method == http.MethodPost && h.crashes == "before" {
		h.dies()
		return nil, errDead
	}
	resp, err := h.base.RoundTrip(r)
	if r.Method == http.MethodPost && h.crashes == "after" {
		h.dies()
	}
	if h.meanwhile != nil && !strings.Contains(r.URL.Path, "/files/") {
		h.meanwhile()
	}
	return resp, err
}

// call makes a call as SDKs do, and returns the status and what is said of a job.
func (h *hand) call(method, path, body string) (status int, id, state string) {
	h.t.Helper()
	r, err := http.NewRequestWithContext(h.t.Context(), method, "http://provider"+path,
		strings.NewReader(body))
	if err != nil {
		h.t.Fatal(err)
	}
	r.Header.Set("Accept-Encoding", "gzip, deflate, br, zstd")
	resp, err := h.transport.RoundTrip(r)
	if errors.Is(err, errDead) {
		return 0, "", ""
	}
	if err != nil {
		h.t.Fatal(err)
	}
	defer resp.Body.Close()
	var job struct{ ID, Status string }
	if err := json.NewDecoder(resp.Body).Decode(&job); err != nil {
		h.t.Errorf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode, job.ID, job.Status
}

// submit hands in a job of 600 thousand tokens.
func (h *hand) submit() (status int, id string) {
	h.t.Helper()
	return h.submitFile("file-2400000")
}

// submitFile hands in a job of a file, which is named by its size in bytes.
func (h *hand) submitFile(file string) (status int, id string) {
	h.t.Helper()
	status, id, _ = h.call(http.MethodPost, "/v1/batches", `{"input_file_id":"`+file+`"}`)
	return status, id
}

// read asks for a job, which gets on each time.
func (h *hand) read(id string) (state string) {
	h.t.Helper()
	_, _, state = h.call(http.MethodGet, "/v1/batches/"+id, "")
	return state
}

// ends reads a job until it has ended.
func (h *hand) ends(id string) {
	h.t.Helper()
	for range 5 {
		if h.read(id) == "completed" {
			return
		}
	}
	h.t.Errorf("job %s does not end", id)
}

// TestJobsOutliveTheirProcess: a gateway that was restarted forgot the jobs that it had handed in,
// and the provider refused the next ones. Another one that saw their end freed nothing.
func TestJobsOutliveTheirProcess(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		first, other := y.process(), y.process()
		_, id := first.submit()
		first.dies()
		restarted := y.process()
		for name, h := range map[string]*hand{"restarted": restarted, "other": other} {
			if status, _ := h.submit(); status != http.StatusTooManyRequests {
				t.Errorf("%s: a job that does not fit got %d", name, status)
			}
			if state := h.read(id); state == "completed" {
				t.Fatal("the job has ended too early")
			}
		}
		y.wants("while the job runs", 600)
		other.ends(id)
		y.wants("once its end was seen", 0)
		restarted.ends(id)
		if status, _ := restarted.submit(); status != http.StatusOK {
			t.Errorf("there is room, and a job got %d", status)
		}
		y.wants("with another job", 600)
	})
}

// TestEndsAreSeenByAll: the one that handed a job in sees its end a minute later, and again. The
// room is free once.
func TestEndsAreSeenByAll(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		first, other := y.process(), y.process()
		_, id := first.submit()
		other.ends(id)
		_, next := other.submit()
		time.Sleep(time.Minute) //nolint:forbidigo // in a bubble
		first.ends(id)
		y.wants("with the next job", 600)
		time.Sleep(3 * time.Minute) //nolint:forbidigo // in a bubble
		y.wants("after "+next+" has ended, which nobody asked for", 0)
	})
}

// TestCrashesBesideTheProvider: the process dies when it has taken the room, and the job has no
// name yet. Whoever hands the same file in again takes no other room, and neither does whoever
// finds the job.
func TestCrashesBesideTheProvider(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		before, other := y.process(), y.process()
		before.crashes = "before"
		before.submit()
		y.wants("after a crash before the call", 600)
		status, id := other.submit()
		y.wants("handed in again", 600)
		if other.ends(id); status != http.StatusOK {
			t.Errorf("handed in again: got %d", status)
		}
		y.wants("once that has ended", 0)

		time.Sleep(11 * time.Minute) //nolint:forbidigo // in a bubble; the cluster has forgotten that
		after := y.process()
		after.crashes = "after"
		_, id = after.submit()
		y.wants("after a crash behind the answer", 600)
		other.read(id)
		y.wants("once the job was found", 600)
		other.ends(id)
		y.wants("once it has ended", 0)
	})
}

// TestJobsThatAreFoundFirst: somebody reads a job before the answer has reached the process that
// hands it in. It counts once, also where its file was handed in a little while ago.
func TestJobsThatAreFoundFirst(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		first, other := y.process(), y.process()
		for _, id := range []string{"batch_0", "batch_1"} {
			first.meanwhile = func() { other.read(id) }
			first.submitFile("file-1200000")
			y.wants("while "+id+" runs", 300)
			other.ends(id)
			y.wants("once "+id+" has ended", 0)
		}
	})
}

// TestAJobThatKeepsItsDraft: the job's id is already reserved with another size, so the draft is
// not replaced. The draft holds the room while the job runs, and is cancelled when the job ends.
func TestAJobThatKeepsItsDraft(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		first := y.process()
		sum := sha256.Sum256([]byte("batch job\x00jobs\x00provider\x00job\x00batch_0"))
		_, err := first.client.Reservations().Reserve(t.Context(),
			client.ReservationID(hex.EncodeToString(sum[:16])), "jobs",
			client.Cost{"queued_kilotokens": 100})
		if err != nil {
			t.Fatal(err)
		}
		_, id := first.submit()
		y.wants("while the job runs", 700)
		first.ends(id)
		// The process that submitted the job polls it, and sees its end.
		time.Sleep(2 * time.Minute) //nolint:forbidigo // in a synctest bubble
		y.wants("once the job has ended", 0)
	})
}

// TestLateNews: somebody is told that a job runs when its end was seen. It does not count again.
func TestLateNews(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		first, other, late := y.process(), y.process(), y.process()
		_, id := first.submit()
		late.meanwhile = func() { other.ends(id) }
		if state := late.read(id); state == "completed" {
			t.Fatal("the news is not late")
		}
		y.wants("once its end was seen", 0)
	})
}

// TestRoomIsFoundWhenItIsNeeded: nobody asks for a job whose process is gone, and the next one
// finds out that it has ended.
func TestRoomIsFoundWhenItIsNeeded(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		gone, aside := y.process(), y.process()
		_, id := gone.submit()
		gone.dies()
		aside.transport = &llm.Transport{Base: y.base} // which draws on no budget
		aside.ends(id)
		y.wants("while nobody has seen the end", 600)
		if status, _ := y.process().submit(); status != http.StatusOK {
			t.Errorf("got %d", status)
		}
		y.wants("with the next job", 600)
	})
}

// TestJobsThatNobodyEnds count for a day.
func TestJobsThatNobodyEnds(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		gone := y.process()
		gone.submit()
		gone.dies()
		time.Sleep(24 * time.Hour) //nolint:forbidigo // in a bubble
		y.wants("after a day", 600)
		time.Sleep(3 * time.Hour) //nolint:forbidigo // in a bubble
		y.wants("after a day and a part of one", 0)
	})
}
