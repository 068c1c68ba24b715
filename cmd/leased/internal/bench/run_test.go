//go:build integration

package bench

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// short is a run of a second and its failover, at a rate that any machine keeps to.
func short(t *testing.T) Config {
	cfg := DefaultConfig()
	cfg.Node = testNode(t)
	cfg.Limiters, cfg.Clients = 8, 2
	cfg.Rate = 500
	cfg.Duration = minDuration
	cfg.Window = 500 * time.Millisecond
	cfg.TraceDir = t.TempDir()
	return cfg
}

func TestRun(t *testing.T) {
	cfg := short(t)
	var progress strings.Builder
	report, err := Run(t.Context(), cfg, &progress, false)
	if err != nil {
		t.Fatal(err)
	}
	offered := cfg.Rate * int(cfg.Duration/time.Second)
	t.Log(progress.String() + report.Text())
	if report.Check.Verdict != twin.Valid || *report.Overshoot != 0 {
		t.Errorf("the verdict is %s, overshoot %d: %v %v", report.Check.Verdict,
			*report.Overshoot, report.Check.Violation, report.Check.Reasons)
	}
	q := report.Requests
	if int(q.Offered) != offered || q.Failed != 0 || q.Admitted+q.Unfinished != q.Offered {
		t.Errorf("requests %+v, want %d offered, and each of them ended", q, offered)
	}
	if f := report.Failover; f == nil || f.Killed == "" || f.AtSec < 0.5 {
		t.Errorf("failover %+v, want a leader that was killed", f)
	}
	if report.Calls.Messages == 0 || report.Calls.Requests < report.Calls.Messages {
		t.Errorf("calls %+v", report.Calls)
	}
	if len(report.Slices) != columns {
		t.Errorf("%d slices, want %d", len(report.Slices), columns)
	}
	if got := report.Latency; got.P50 > got.P99 || got.P99 > got.P999 || got.P999 > got.Max {
		t.Errorf("latencies %+v", got)
	}
}

// TestExisting sends load to a cluster that is already running.
func TestExisting(t *testing.T) {
	own, err := startNodes(t.Context(), testNode(t), "", "")
	if err != nil {
		t.Fatal(err)
	}
	cfg := short(t)
	cfg.Endpoints, cfg.Kill, cfg.TraceDir = own.endpoints, false, ""
	report, err := Run(t.Context(), cfg, &strings.Builder{}, true)
	if err := errors.Join(err, own.stop()); err != nil {
		t.Fatal(err)
	}
	if report.Check != nil || report.Failover != nil || report.TraceDir != "" {
		t.Errorf("it was traced or broken: %+v", report)
	}
	if report.Requests.Admitted == 0 || report.Requests.Failed != 0 {
		t.Errorf("requests %+v", report.Requests)
	}
	if !strings.Contains(report.Text(), "NOT CHECKED") {
		t.Errorf("it claims to be checked:\n%s", report.Text())
	}
}

func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if report, err := Run(ctx, short(t), &strings.Builder{}, false); err == nil {
		t.Errorf("got %+v, want the error of a start that was interrupted", report)
	}
}

func TestNodeThatEnds(t *testing.T) {
	cfg := short(t)
	cfg.Node = append(cfg.Node, "--nonsense")
	_, err := Run(t.Context(), cfg, &strings.Builder{}, false)
	if err == nil || !strings.Contains(err.Error(), "nonsense") {
		t.Errorf("got %v, want what the node said", err)
	}
}
