package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// stateWithAddresses returns a state in which the first n addresses of 10.0.0.0/8 have each taken
// one token from their bucket in the last 30 seconds, in random order.
func stateWithAddresses(b *testing.B, n int) *State {
	s := newState(upgradeTo(LatestVersion), putWithPro(600, perMinuteBucket(60)), parentOn("b"))
	batch, order := batchOf(0, 1), rand.New(rand.NewPCG(1, 2)).Perm(n)
	for i := 0; i < n; {
		batch.Serial, batch.Floor, batch.Items = batch.Serial+1, batch.Serial+1, nil
		for end := min(n, i+loadBatchItems); i < end; i++ {
			key := fmt.Sprintf("10.%d.%d.%d", order[i]>>16, byte(order[i]>>8), byte(order[i]))
			batch.Items = direct.AppendItem(batch.Items, direct.Part{Key: key, Cost: []budget.Credits{1}})
		}
		at := budget.Instant(30 * time.Second * time.Duration(i) / time.Duration(n))
		if res := s.applyAt(at, Command{Decide: batch})[0]; res.Code != CodeDone {
			b.Fatalf("got %s, want done", show(res))
		}
	}
	return s
}

// BenchmarkChangeNetwork measures the log entry that changes the amounts of networks in a budget
// with 500,000 token buckets. Each iteration builds a new state, so use -benchtime=1x.
func BenchmarkChangeNetwork(b *testing.B) {
	var unused []string // networks of nine sizes, without members
	for i := range MaxKeysPerCommand {
		unused = append(unused, fmt.Sprintf("%d.%d.0.0/%d", 11+i>>8, byte(i), 16+i%9))
	}
	for _, c := range []struct {
		name   string
		change Command
	}{
		{"override/members=500000", overrideKey("10.0.0.0/8", 600)},
		{"plan/members=500000", assignKeys("pro", "10.0.0.0/8")},
		{"import/members=0", assignKeys("pro", unused...)},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				s := stateWithAddresses(b, 500_000)
				runtime.GC()
				b.StartTimer()
				if res := s.applyAt(s.t, c.change)[0]; !res.Changed {
					b.Fatalf("got %s, want a change", show(res))
				}
			}
		})
	}
}

// BenchmarkDecideForMembers measures a decision for an address in a budget with a token bucket.
func BenchmarkDecideForMembers(b *testing.B) {
	for _, c := range []struct {
		name   string
		change Command
	}{
		{"no network", assignKeys("pro", "11.0.0.1")},
		{"plan", assignKeys("pro", "10.0.0.0/8")},
		{"override", overrideKey("10.0.0.0/8", 600)},
	} {
		b.Run(c.name, func(b *testing.B) {
			s := newState(upgradeTo(LatestVersion), putWithPro(600, perMinuteBucket(60)), parentOn("b"))
			batch := batchOf(0, 1)
			batch.Sessions[0].Revision = s.applyAt(sec(1), c.change)[0].Revision
			batch.Items = nil
			for i := range loadBatchItems {
				part := direct.Part{Key: fmt.Sprintf("10.0.%d.%d", i>>8, byte(i)), Cost: []budget.Credits{1}}
				batch.Items = direct.AppendItem(batch.Items, part)
			}
			for b.Loop() {
				batch.Serial, batch.Floor = batch.Serial+1, batch.Serial+1
				if res := s.applyAt(s.t+1e6, Command{Decide: batch})[0]; res.Code != CodeDone {
					b.Fatalf("got %s, want done", show(res))
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*loadBatchItems), "ns/decision")
		})
	}
}
