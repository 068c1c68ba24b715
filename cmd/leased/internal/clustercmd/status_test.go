package clustercmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/nodestatus"
	"github.com/leased-io/leased/test/testcluster"
)

func TestStatusShowsCalendar(t *testing.T) {
	at := time.Date(2026, 3, 1, 23, 0, 0, 0, time.UTC)
	calendar := nodestatus.CalendarOf
	views := []nodestatus.Node{{Applied: 9, Calendar: calendar(&admin.CalendarStatus{Time: at,
		LeapIn: 40 * time.Second, LeapBy: 24 * time.Hour, Slow: time.Second})},
		{Applied: 3, Calendar: calendar(&admin.CalendarStatus{Time: at.Add(-time.Hour)})},
		{Applied: 12, Calendar: calendar(nil)}}
	var out strings.Builder
	if err := printStatus(&out, views); err != nil {
		t.Fatal(err)
	}
	want := "Calendar time is 2026-03-01T23:00:00Z; in 40s it jumps by 1d; it is slowed down " +
		"by 1s.\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s\nwant %s", &out, want)
	}
	if nodestatus.LatestCalendar(nil) != nil {
		t.Error("got a calendar without any node")
	}
}

func TestStatusTable(t *testing.T) { clitest.InCluster(t, testStatusTable) }

func testStatusTable(t *testing.T, c *testcluster.Cluster) {
	leased(t, "", "budget", "apply", "-f", budgetsFile).WantOut(t, ".*")
	leased(t, "", "status").WantOut(t,
		`NODE +API +STATE +LEADER +TERM +EPOCH +APPLIED +CLUSTER TIME +SESSIONS\n`+
			`n1 +`+c.Endpoint("n1")+` +leader +n1 +\d+ +\d+ +\d+ +\S+( \d+s)? +0\n`+
			`[^\n]*luster version \d[^\n]*\nEach line is that node's own view, [^\n]*\n`)
}
