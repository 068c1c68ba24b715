//go:build integration

package demo

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// short is a run of three seconds with its failover.
func short(t *testing.T) Config {
	cfg := DefaultConfig()
	cfg.Limiters, cfg.Speedup = 8, 20
	cfg.Duration = 3 * time.Second
	cfg.Window = 500 * time.Millisecond
	cfg.TraceDir = t.TempDir()
	return cfg
}

func TestRun(t *testing.T) {
	cfg := short(t)
	var progress strings.Builder
	began := time.Now()
	report, err := Run(t.Context(), cfg, &progress, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(progress.String() + report.Text())
	checkAccounting(t, report)
	// A slow machine can turn the election into an outage. TestPhases requires that nothing fails.
	if q := report.Requests; q.Admitted == 0 ||
		q.Failed > 0 && !strings.Contains(q.Failure, "cluster unavailable") {
		t.Errorf("requests %+v", q)
	}
	if report.Check.Admissions == 0 {
		t.Error("no admission was checked")
	}
	for _, l := range report.Limits {
		if l.Overshoot != 0 || l.Fullest == 0 || l.Fullest > l.Amount {
			t.Errorf("limit %+v", l)
		}
	}
	if len(report.Limits) != 2 || len(report.Windows) < 3 || report.Full == nil {
		t.Errorf("%d limits, %d windows, full %+v",
			len(report.Limits), len(report.Windows), report.Full)
	}
	if f := report.Failover; f == nil || f.GapSec <= 0 || f.GapSec > time.Since(began).Seconds() {
		t.Errorf("failover %+v", f)
	}
	if len(report.Phases) != 3 || !strings.Contains(progress.String(), "A new leader granted") {
		t.Errorf("phases %+v", report.Phases)
	}
}

// A run that is interrupted stops in order, and what it recorded is checked. Its trace directory
// cannot be used again.
func TestInterrupt(t *testing.T) {
	cfg := short(t)
	cfg.Nodes, cfg.Kill, cfg.Duration = 1, false, time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	report, err := Run(ctx, cfg, onceAdmitted(cancel), true)
	if err != nil {
		t.Fatal(err)
	}
	if !report.Interrupted || report.Check.Verdict != twin.Valid || report.Requests.Admitted == 0 {
		t.Errorf("got %s", report.Text())
	}
	if _, err := Run(t.Context(), cfg, io.Discard, false); !errors.Is(err, ErrConfig) {
		t.Errorf("a second run into the same directory: %v", err)
	}
}

// onceAdmitted ends a run when its status line shows admitted requests.
type onceAdmitted context.CancelFunc

func (end onceAdmitted) Write(line []byte) (int, error) {
	if withRequests.Match(line) {
		end()
	}
	return len(line), nil
}

var withRequests = regexp.MustCompile(`: [1-9][\d,]* admitted`)
