package autonomy

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// Interval is the time between two reports, and the timeout of each.
	Interval = 2 * time.Second
	// StaleAfter is the age of a report from which its process counts as disconnected.
	StaleAfter = 3 * Interval
)

// Reporter sends the reports of one client. A nil Reporter does nothing.
type Reporter struct {
	connect func() (leasedv1.AutonomyClient, error)
	collect func() []Report
	id      uint64
	stop    context.CancelFunc // nil before Start
	running sync.WaitGroup
}

// NewReporter returns a reporter that calls collect once per Interval, and connect for each RPC.
func NewReporter(
	connect func() (leasedv1.AutonomyClient, error), collect func() []Report,
) *Reporter {
	return &Reporter{connect: connect, collect: collect, id: rand.Uint64()}
}

// Start starts the reporter unless it was started before. It must not be called concurrently with
// itself or with Close.
func (r *Reporter) Start() {
	if r == nil || r.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.running.Go(func() { r.run(ctx) })
}

// Close stops the reporter. It sends nothing, because reports of closed sessions are not shown.
func (r *Reporter) Close() {
	if r != nil && r.stop != nil {
		r.stop()
		r.running.Wait()
	}
}

func (r *Reporter) run(ctx context.Context) {
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	listed := false // the leader may have reports, which an empty request deletes
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if reports := r.collect(); len(reports) > 0 || listed {
			err := r.send(ctx, reports) // the next report makes up for a lost one
			listed = len(reports) > 0 || err != nil
		}
	}
}

// send puts the shortest autonomy first, so that a bound drops the least urgent reports.
func (r *Reporter) send(ctx context.Context, reports []Report) error {
	node, err := r.connect()
	if err != nil {
		return err
	}
	slices.SortFunc(reports, func(a, b Report) int { return cmp.Compare(a.Autonomy, b.Autonomy) })
	req := &leasedv1.ReportAutonomyRequest{Source: r.id}
	for _, report := range reports[:min(len(reports), MaxReports)] {
		req.Reports = append(req.Reports, &leasedv1.AutonomyReport{
			Session: uint64(report.Session), AutonomyNanos: int64(report.Autonomy)})
	}
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	_, err = node.ReportAutonomy(ctx, req)
	return err
}
