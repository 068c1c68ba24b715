package regions

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/testcluster"
)

// TestCutAfterAnEdit fails if a new or changed limit has to measure the demand again.
func TestCutAfterAnEdit(t *testing.T) {
	const survive = time.Minute
	larger := limits{yaml: "{metric: requests, kind: bucket, amount: 6000, per: 1m, burst: 7000}"}
	both := limits{yaml: sliding1m.yaml + "," + daily.yaml}
	for name, edit := range map[string][2]string{
		"fill time":       {bucket1m.fields(survive), larger.fields(survive)},
		"new long limit":  {sliding1m.fields(survive), both.fields(survive)},
		"new short limit": {daily.fields(survive), both.fields(survive)},
		"made regional":   {both.fields(0), both.fields(survive)},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, edit[0], func(w *world) {
				s := w.newSite(nearRTT)
				s.offer(s.open("Decide", client.Regional()), traffic{rate: 5})
				w.sleep(30 * time.Second)
				edited, err := budgetfile.Parse([]byte("budgets: [{name: api, " + edit[1] + "}]"))
				check(w.t, err)
				w.Put(edited...)
				down := w.sleep(2 * time.Second)
				s.Cut(testcluster.Drop)
				w.sleep(survive + waitTimeout)
				s.Heal()
				if got := s.between(down, down+survive).share(admitted); got < servedInCut.target {
					w.t.Errorf("served %.2f, want %s", got, servedInCut.want())
				}
			})
		})
	}
}

// TestCloseRetriesTheRelease fails if one lost attempt strands the parts and their usage.
func TestCloseRetriesTheRelease(t *testing.T) {
	simulate(t, 1, sliding1m.fields(time.Minute), func(w *world) {
		s := w.newSite(nearRTT)
		s.offer(s.open("Decide", client.Regional()), traffic{rate: 1})
		w.sleep(100 * time.Second)
		w.stop()
		s.Cut(testcluster.Reset)
		time.AfterFunc(100*time.Millisecond, s.Heal)
		w.checkUsage()
	})
}

func TestQuotaCountsSpentParts(t *testing.T) {
	for _, kind := range []string{"sliding", "bucket"} {
		small := limits{yaml: "{metric: requests, amount: 100, per: 1m, kind: " + kind + "}"}
		t.Run(kind, func(t *testing.T) {
			simulate(t, 1, small.fields(time.Minute), func(w *world) {
				s := w.newSite(nearRTT)
				l, err := s.Client(client.Regional()).Limiter(w.t.Context(), "api")
				check(w.t, err)
				decide := func(n int64) client.Decision {
					d, err := l.Decide(w.t.Context(), n)
					check(w.t, err)
					return d
				}
				decide(20)
				w.sleep(130 * time.Second)
				if q := decide(40).Quota(); q.Remaining != 60 || q.Reset.Round(time.Second) != time.Minute {
					w.t.Errorf("got %+v, want 60 remaining and a reset in 1m", q)
				}
				s.Cut(testcluster.Drop)
				defer s.Heal()
				if d := decide(20); d.Verdict != client.Denied || d.Quota().Remaining != 10 {
					w.t.Errorf("in a cut: got %v and %+v, want a denial with 10 remaining", d, d.Quota())
				}
				w.callers.Go(func() { _ = l.Wait(w.t.Context(), 20) }) // only its place in the queue matters
				w.sleep(time.Millisecond)
				if d := decide(1); d.Verdict != client.Denied {
					w.t.Errorf("behind a caller that waits for parts: got %v, want a denial", d.Verdict)
				}
			})
		})
	}
}

// TestRestarts restarts all regional processes in turn, on a limit that is used to 70 %. Released
// parts used to count for a whole period, so that every process was denied meanwhile.
func TestRestarts(t *testing.T) {
	for _, l := range sample(sliding1m, bucket1m, sliding1s, bucket1s) {
		for _, processes := range sample(2, 1, 4) {
			for _, pause := range sample(5*time.Second, time.Second, 40*time.Second) {
				t.Run(fmt.Sprint(l.name, ",", processes, ",", pause), func(t *testing.T) {
					simulate(t, 1, l.fields(2*time.Minute), func(w *world) {
						restartInTurn(w, l, processes, pause)
					})
				})
			}
		}
	}
}

func restartInTurn(w *world, l limits, processes int, pause time.Duration) {
	home, remote := w.newSite(homeRTT), w.newSite(homeRTT)
	home.offer(home.open("Decide"), traffic{rate: l.rate / 2})
	first, rate := w.now()+l.period+15*time.Second, l.demand()/float64(processes)
	for i := range processes {
		remote.offer(remote.open("Decide", client.Regional()),
			traffic{rate: rate, until: first + time.Duration(i)*pause - time.Second/2})
	}
	for i := range processes {
		w.sleep(first + time.Duration(i)*pause - w.now())
		check(w.t, remote.clients[i].Close(w.t.Context()))
		remote.offer(remote.open("Decide", client.Regional()), traffic{rate: rate})
	}
	end := w.sleep(l.period + 5*time.Second)
	for _, s := range w.sites {
		// With 25 of 50 credits held as parts, the home region is served only 0.98 to begin with.
		before := s.between(first-8*time.Second, first).share(admitted)
		if before < 0.97 {
			w.t.Errorf("served %.3f before the restarts, want at least 0.97", before)
		}
		servedInRestart.record(w.t, s.between(first, end).share(admitted)/before)
	}
}
