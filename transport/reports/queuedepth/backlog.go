package queuedepth

import (
	"context"

	"github.com/leased-io/leased/transport/leasedv1"
)

// Client identifies an HTTP client. It is a source of its own at the leader, so that its backlog
// counts once, through whichever agents it reports.
type Client struct {
	// Tenant is the name under which the client is authenticated, and ID is the client's choice.
	Tenant, ID string
}

func (c Client) source() uint64 { return hash(c.Tenant, c.ID) }

// Backlog is the number of calls, in 0..MaxCalls, that wait for an account inside a Client.
type Backlog struct {
	Account
	Calls int
}

// ReportBacklogs forwards backlogs to the leader. The client must repeat them within TTL.
func (t *Tracker) ReportBacklogs(ctx context.Context, c Client, backlogs []Backlog) error {
	reports := make([]*leasedv1.QueueReport, len(backlogs))
	for i, b := range backlogs {
		reports[i] = &leasedv1.QueueReport{Account: b.encode(),
			Depth: &leasedv1.QueueDepth{Backlog: uint32(b.Calls)}}
	}
	return t.put(ctx, c.source(), hash(c.Tenant), reports)
}
