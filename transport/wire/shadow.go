package wire

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeShadowReport returns the request for a report.
func EncodeShadowReport(r *shadow.Report) *leasedv1.ReportShadowRequest {
	out := &leasedv1.ReportShadowRequest{Reporter: r.Reporter, Seq: r.Seq, SentMillis: int64(r.Sent)}
	for _, e := range r.Entries {
		entry := &leasedv1.ShadowEntry{Budget: e.Account.Budget, Key: e.Account.Key,
			Labels: map[string]string{}, AtMillis: int64(e.At), Requests: e.Requests, Denied: e.Denied,
			Blocked: e.Blocked, Undecided: e.Undecided, Dropped: e.Dropped}
		for _, l := range e.Account.Labels {
			entry.Labels[l.Name] = l.Value
		}
		for _, d := range e.Draws {
			draw := &leasedv1.ShadowDraw{Limit: uint64(d.Limit), Denied: d.Denied,
				Unmetered: int64(d.Unmetered)}
			for _, s := range d.Samples {
				draw.Samples = append(draw.Samples, &leasedv1.ShadowSample{
					FirstMillis: int64(s.First), LastMillis: int64(s.Last), Cost: int64(s.Cost)})
			}
			entry.Draws = append(entry.Draws, draw)
		}
		out.Entries = append(out.Entries, entry)
	}
	return out
}

// DecodeShadowReport returns the report of a request, and the error of its validation.
func DecodeShadowReport(in *leasedv1.ReportShadowRequest) (*shadow.Report, error) {
	r := &shadow.Report{Reporter: in.GetReporter(), Seq: in.GetSeq(),
		Sent: shadow.Millis(in.GetSentMillis())}
	for _, e := range in.GetEntries() {
		entry := shadow.Entry{At: shadow.Millis(e.GetAtMillis()), Requests: e.GetRequests(),
			Denied: e.GetDenied(), Blocked: e.GetBlocked(), Undecided: e.GetUndecided(),
			Dropped: e.GetDropped(), Account: shadow.Account{Budget: e.GetBudget(), Key: e.GetKey(),
				Labels: budget.LabelsOf(e.GetLabels())}}
		for _, d := range e.GetDraws() {
			draw := shadow.Draw{Limit: shadow.LimitID(d.GetLimit()), Denied: d.GetDenied(),
				Unmetered: budget.Credits(d.GetUnmetered())}
			for _, s := range d.GetSamples() {
				draw.Samples = append(draw.Samples, shadow.Sample{First: shadow.Millis(s.GetFirstMillis()),
					Last: shadow.Millis(s.GetLastMillis()), Cost: budget.Credits(s.GetCost())})
			}
			entry.Draws = append(entry.Draws, draw)
		}
		r.Entries = append(r.Entries, entry)
	}
	return r, r.Validate()
}
