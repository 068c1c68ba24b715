package autonomy

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
)

func TestTableIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		expect := func(when string, want int) {
			t.Helper()
			if got := len(table.Entries()); got != want {
				t.Errorf("%s: got %d entries, want %d", when, got, want)
			}
		}
		for i := range uint64(3) {
			table.Put(Source{Reporter: i}, make([]Report, MaxReports-1))
		}
		expect("one process", MaxReports)
		table.Put(Source{}, nil)
		expect("after an empty report", 1)
		for i := range uint64(20) {
			table.Put(Source{Process: i}, make([]Report, MaxReports))
		}
		expect("many processes", maxEntries)
		time.Sleep(retention) //nolint:forbidigo // in a synctest bubble
		expect("after the retention", 0)
		if table.total != 0 || len(table.perProcess) != 0 {
			t.Errorf("an empty table counts %d reports: %v", table.total, table.perProcess)
		}
	})
}

// flakyLeader records the size of each request, and fails the first two.
type flakyLeader struct{ sizes []int }

func (l *flakyLeader) ReportAutonomy(
	_ context.Context, req *leasedv1.ReportAutonomyRequest, _ ...grpc.CallOption,
) (*leasedv1.ReportAutonomyResponse, error) {
	if l.sizes = append(l.sizes, len(req.GetReports())); len(l.sizes) <= 2 {
		return nil, status.Error(codes.Unimplemented, "an older release")
	}
	return &leasedv1.ReportAutonomyResponse{}, nil
}

func TestReporterIsSilentWithoutRegionalLimiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, ticks := &flakyLeader{}, 0
		r := NewReporter(func() (leasedv1.AutonomyClient, error) { return leader, nil },
			func() []Report {
				if ticks++; ticks == 3 {
					return make([]Report, MaxReports+1)
				}
				return nil
			})
		r.Start()
		time.Sleep(time.Minute) //nolint:forbidigo // in a synctest bubble
		r.Close()
		if want := []int{MaxReports, 0, 0}; !slices.Equal(leader.sizes, want) {
			t.Errorf("got requests of %v reports, want %v", leader.sizes, want)
		}
	})
}
