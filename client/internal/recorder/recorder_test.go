package recorder

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/shadow"
)

var layout = cost.NewLayout(
	[]budget.Limit{{Metric: "calls", Kind: budget.KindWindow, Amount: 1, Per: time.Second}}, nil,
	budget.Rules{})

func add(r *Recorder, key string, age time.Duration) {
	r.Add(&layout, key, func() shadow.Account { return shadow.Account{Budget: "b", Key: key} },
		[]budget.Credits{1}, Outcome{Verdict: Denied}, age)
}

// Every request is either reported or counted as dropped, after a rejection and with a full queue.
func TestNoRequestIsLostSilently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests, dropped int64
		r := New(func(_ context.Context, attempt func() *shadow.Report) error {
			report := attempt()
			if err := report.Validate(); err != nil || attempt().Seq != report.Seq {
				t.Errorf("report %d is invalid, or its retry has another number: %v", report.Seq, err)
			}
			if report.Seq == 1 {
				return errors.New("unsupported")
			}
			for _, e := range report.Entries {
				requests, dropped = requests+e.Requests, dropped+e.Dropped
			}
			return nil
		})
		add(r, "rejected", 0)
		time.Sleep(2 * interval) //nolint:forbidigo // in a synctest bubble
		for i := range 1000 {    // more samples than one entry takes
			add(r, "busy", time.Duration(i)*20*time.Millisecond)
		}
		for i := range 100_000 {
			add(r, strconv.Itoa(i), 0)
		}
		if lost := r.Close(t.Context()); lost != 0 || requests+dropped != 101_001 || dropped < 2 ||
			requests < 70_000 {
			t.Errorf("got %d reported, %d dropped and %d lost of 101,001", requests, dropped, lost)
		}
	})
}

func TestCloseInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(func(ctx context.Context, _ func() *shadow.Report) error {
			<-ctx.Done()
			return ctx.Err()
		})
		add(r, "ann", 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		if lost := r.Close(ctx); lost != 1 || time.Since(start) != time.Second {
			t.Errorf("lost %d requests after %s, want 1 after 1s", lost, time.Since(start))
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	r := New(func(context.Context, func() *shadow.Report) error { return nil })
	defer r.Close(b.Context())
	b.ReportAllocs()
	for b.Loop() {
		add(r, "ann", 0)
	}
}
