// Package top implements 'leased top': it fetches the cluster overview and renders it, either once
// or as a live view in a terminal.
package top

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/cmd/leased/internal/nodestatus"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/internal/timetext"
)

// Fetch returns the leader's overview, which is never stale, or else that of the first node that
// responds. If the members' addresses are hidden from the client, Fetch looks for the leader among
// the endpoints.
func Fetch(
	ctx context.Context, c *admin.Client, endpoints []string, filter string,
) (d *overview.Document, raw json.RawMessage, err error) {
	for _, endpoint := range endpoints {
		doc, text, failed := nodestatus.Overview(ctx, c, endpoint, filter)
		switch {
		case failed != nil:
			err = failed
			continue
		case d == nil || doc.Node == doc.Leader:
			d, raw = doc, text
		}
		if d.Node == d.Leader || !d.Partial {
			break
		}
	}
	switch {
	case d == nil:
		return nil, nil, err
	case d.Node == d.Leader:
		return d, raw, nil
	}
	for _, m := range d.Members {
		if m.ID != d.Leader || m.API == "" {
			continue
		}
		if doc, text, err := nodestatus.Overview(ctx, c, m.API, filter); err == nil {
			return doc, text, nil
		}
	}
	return d, raw, nil
}

// scanPoll is the pause before FetchComplete asks a node again that is scanning its keys.
const scanPoll = 250 * time.Millisecond

// FetchComplete is like Fetch, but waits while the node is scanning its keys. It calls responded
// after each response.
func FetchComplete(
	ctx context.Context, c *admin.Client, endpoints []string, filter string, responded func(),
) (*overview.Document, json.RawMessage, error) {
	for {
		d, raw, err := Fetch(ctx, c, endpoints, filter)
		if err != nil || !d.Scanning {
			return d, raw, err
		}
		responded()
		select {
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(scanPoll):
		}
	}
}

// Watch fetches and draws a document at each interval. It returns nil when the user quits, and the
// error of the last fetch when ctx ends.
func (s *Screen) Watch(
	ctx context.Context, interval time.Duration, fetch func() (*overview.Document, error),
) error {
	refresh := time.NewTicker(interval)
	defer refresh.Stop()
	resize := time.NewTicker(resizeInterval)
	defer resize.Stop()
	var latest *overview.Document
	lastResponse := time.Now()
	for {
		d, err := fetch()
		problem := ""
		if err == nil {
			latest, lastResponse = d, time.Now()
		} else {
			problem = fmt.Sprintf("No response for %s: %s",
				timetext.Format(time.Since(lastResponse).Round(time.Second)),
				display.OneLine(err))
		}
		s.draw(latest, problem)
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return err
			case <-s.quit:
				return nil
			case <-resize.C:
				s.redraw()
			case <-refresh.C:
				waiting = false
			}
		}
	}
}
