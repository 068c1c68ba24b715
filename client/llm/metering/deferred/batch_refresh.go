package deferred

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

// refreshInterval is the least time between two lists of RefreshJobs.
const refreshInterval = 10 * time.Second

// RefreshJobs charges the provider's latest batch jobs that have ended, because the processes that
// were polling them may have exited. r is any request to the provider. It does not block.
func (t *Tracker) RefreshJobs(up Upstream, r *http.Request, route dialect.Call, billing Billing) {
	last := t.refreshed.Load()
	if last != nil && time.Since(*last) < refreshInterval {
		return
	}
	list := jobListRequest(r, route)
	if list == nil || !t.refreshed.CompareAndSwap(last, new(time.Now())) {
		return
	}
	go func() { // for pollTimeout and clusterTimeout at most
		t.settleEnded(up, list, billing, up.polling().listJobs(context.Background(), list))
	}()
}

// jobListRequest returns a request for the batch jobs of the API that r uses, or nil if their URL
// is unknown.
func jobListRequest(r *http.Request, route dialect.Call) *http.Request {
	u := r.URL.JoinPath()
	base, found := strings.CutSuffix(u.Path, route.Path)
	base, _, isAzure := strings.Cut(base, "/openai/deployments/")
	switch {
	case isAzure:
		u.Path = base + "/openai/batches"
	case found && route.Format == dialect.OpenAI:
		u.Path = base + "batches"
	case found && route.Format == dialect.Anthropic:
		u.Path = base + "messages/batches"
	default:
		return nil
	}
	list := newGet(r, u)
	list.Header.Del("Accept") // which may ask for a stream
	return list
}

// listJobs returns the provider's latest jobs. It adds the page size to list.
func (u Upstream) listJobs(ctx context.Context, list *http.Request) []jobStatus {
	query := list.URL.Query()
	query.Set("limit", "100")
	list.URL.RawQuery = query.Encode()
	var reply jobStatus
	u.getJSON(ctx, list, &reply)
	return reply.Data
}
