package llm

import (
	"context"
	"net/http"
	"path"
	"sync"

	"github.com/leased-io/leased/client"
)

// maxSeen bounds the jobs of which it is remembered what was learnt last.
const maxSeen = 4096

// seen has the jobs that were seen, and whether they had ended.
type seen struct {
	mu    sync.Mutex
	ended map[client.ReservationID]bool
}

func (s *seen) has(id client.ReservationID, j job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended, known := s.ended[id]
	return known && ended == j.ended()
}

func (s *seen) add(id client.ReservationID, j job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended == nil || len(s.ended) >= maxSeen {
		s.ended = make(map[client.ReservationID]bool)
	}
	s.ended[id] = j.ended()
}

// tellsOfJobs reports whether the answer to a request is a batch job or a list of them: it reads
// them, or cancels one.
func tellsOfJobs(r *http.Request) bool {
	of := path.Dir(r.URL.Path)
	if r.Method != http.MethodGet {
		return path.Base(r.URL.Path) == "cancel" && path.Base(path.Dir(of)) == "batches"
	}
	return path.Base(r.URL.Path) == "batches" || path.Base(of) == "batches"
}

// readJobs passes on a request about batch jobs, and learns from the answer.
func (t *Transport) readJobs(r *http.Request) (*http.Response, error) {
	var ledgers []*ledger
	for _, q := range t.queuesOf(r) {
		if l, is := q.queue.(*ledger); is {
			ledgers = append(ledgers, l)
		}
	}
	if len(ledgers) == 0 {
		return t.base().RoundTrip(r)
	}
	r = plain(r)
	resp, err := t.base().RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	var told job
	resp.Body = peek(resp.Body, &told)
	for _, l := range ledgers {
		l.learn(r.Context(), append(told.Data, told))
	}
	return resp, nil
}

// look learns what has become of the account's latest jobs. It is for a job that finds no room:
// those that have handed in others may be gone.
func (l *ledger) look(ctx context.Context) {
	list := ask(l.request, l.request.URL.JoinPath())
	query := list.URL.Query()
	query.Set("limit", "100")
	list.URL.RawQuery = query.Encode()
	var told job
	l.transport.answer(ctx, list, &told)
	l.learn(ctx, told.Data)
}

// learn frees the room of jobs that have ended, and counts those that run and nobody counts, if the
// provider tells how large they are.
func (l *ledger) learn(ctx context.Context, jobs []job) {
	ctx, cancel := context.WithTimeout(ctx, decisionTime)
	defer cancel()
	for _, j := range jobs { // what there is no time for is learnt the next time
		if ctx.Err() != nil {
			return
		}
		e := l.entryOf(j.File)
		e.job = l.id("job", j.ID)
		if j.ID == "" || l.transport.seen.has(e.job, j) {
			continue
		}
		if j.ended() && e.free(ctx) || !j.ended() && j.File != "" && e.count(ctx, j.ID) == nil {
			l.transport.seen.add(e.job, j)
		}
	}
}
