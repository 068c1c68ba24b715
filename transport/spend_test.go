package transport

import (
	"testing"

	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestSpendIsAuthorizedByItem: client a gets no hold on budget b, and cannot settle a job of b by
// naming its own budget. Its other items take effect.
func TestSpendIsAuthorizedByItem(t *testing.T) {
	node := shared(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	service, job, seq := leasedv1.NewSpendClient(c), spend.JobID{1}, uint64(0)
	a, b := spend.Account{Budget: "a"}, spend.Account{Budget: "b"}
	send := func(token string, e spend.Entry, asks ...spend.Ask) (_ []spend.Decision, open bool) {
		t.Helper()
		seq++
		ctx := as(t.Context(), token)
		resp, err := service.ReportSpend(ctx, wire.EncodeSpendReport(&spend.Report{
			Reporter: spend.ReporterID{token[0]}, Seq: seq, Entries: []spend.Entry{e}, Asks: asks}, 0))
		if err != nil {
			t.Fatal(err)
		}
		decisions, err := wire.DecodeSpendDecisions(resp.GetDecisions(), len(asks))
		if err != nil {
			t.Fatal(err)
		}
		state, err := service.GetSpendJob(ctx, &leasedv1.GetSpendJobRequest{Job: job[:]})
		if err != nil {
			t.Fatal(err)
		}
		return decisions, state.GetOpen()
	}
	send("b", spend.Entry{Account: b, Keep: 5, Job: &job})
	got, open := send("a", spend.Entry{Account: a, Job: &job, EndsJob: true},
		spend.Ask{Account: b, Hold: 1, Amount: 1}, spend.Ask{Account: a, Hold: 2, Amount: 1})
	if !open || got[0].Outcome != spend.Forbidden || got[1].Outcome != spend.Granted {
		t.Errorf("got %+v, and the job is open: %t; want forbidden, granted and open", got, open)
	}
	if _, open := send("b", spend.Entry{Account: b, Job: &job, EndsJob: true}); open {
		t.Error("the owner cannot settle its job")
	}
}

func TestSpendItemsCountAsRequests(t *testing.T) {
	report := &spend.Report{Entries: make([]spend.Entry, 200), Asks: make([]spend.Ask, 100)}
	if got := placesOf(wire.EncodeSpendReport(report, 0)); got != 300 {
		t.Errorf("got %d places, want 300", got)
	}
}
