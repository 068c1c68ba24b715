package keymatch

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestNameIsTheInverseOfAccounts(t *testing.T) {
	for _, tt := range []struct{ template, name, account string }{
		{"{key}", "192.0.2.1", "%2:192.0.2.1"},
		{"ip-{key}", "ip-192.0.2.1", "ip-%9:192.0.2.1"},
		{"{org}/{user}", "acme/192.0.2.1", "acme/%252%3A192.0.2.1"},
		{"{org}/{user}", "acme/a%252%3Ab", "acme/a%252%3Ab"},
	} {
		template, err := budget.ParseTemplate(tt.template)
		if err != nil {
			t.Fatal(err)
		}
		if got := Name(template, tt.account); got != tt.name ||
			!slices.Contains(Accounts(template, tt.name), tt.account) {
			t.Errorf("%+v: got the name %q and the accounts %q", tt, got, Accounts(template, tt.name))
		}
	}
}

func TestZeroOfANetworkOutranksItsMembers(t *testing.T) {
	amount := func(n budget.Credits) []budget.KeyOverride {
		return []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "m", Amount: n}}}
	}
	b := budget.Budget{Keyed: true, Limits: []budget.Limit{{Metric: "m", Amount: 1, Per: time.Hour}}}
	r := NewResolver(b, []budget.KeySettings{
		{Key: "10.0.0.1", Plan: "pro"}, {Key: "10.0.0.2", Overrides: amount(7)},
		{Key: "10.0.0.0/8", Overrides: amount(9)}, {Key: "10.0.0.9/8", Overrides: amount(0)},
	})
	for _, key := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		if got, _ := r.Resolve(key); !slices.Equal(got.Overrides, amount(0)) {
			t.Errorf("%s: got %+v, want an override of 0", key, got)
		}
	}
}

func TestResolve(t *testing.T) {
	r := NewResolver(budget.Budget{Keyed: true}, []budget.KeySettings{
		{Key: "ann", Plan: "pro", Blocked: true, BlockedFor: time.Hour},
		{Key: "%2:ann", Plan: "own", Blocked: true, BlockedFor: time.Minute},
		{Key: "2001:db8::2", Plan: "second", Blocked: true}, {Key: "2001:db8::1", Plan: "first"},
		{Key: "::ffff:192.0.2.1", Plan: "mapped"},
		{Key: "10.1.2.3/8", Plan: "network", Blocked: true}, {Key: "10.0.0.1", Plan: "pro"},
	})
	for _, want := range []budget.KeySettings{
		{Key: "%2:ann", Plan: "own", Blocked: true, BlockedFor: time.Hour},
		{Key: "%3:ann", Plan: "pro", Blocked: true, BlockedFor: time.Hour},
		{Key: "%2:2001:db8::/64", Plan: "first", Blocked: true},
		{Key: "2001:db8::1/128", Plan: "first"}, {Key: "2001:db8:0:1::/64"},
		{Key: "192.0.2.1", Plan: "mapped"}, {Key: "header:10.0.0.1"},
		{Key: "10.0.0.1", Plan: "pro", Blocked: true},
		{Key: "%2:10.0.0.2", Plan: "network", Blocked: true},
	} {
		if got, _ := r.Resolve(want.Key); !got.Equal(want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestIndexForgetsRemovedKeys(t *testing.T) {
	var x Index
	for _, present := range []bool{true, false} {
		x.Set("2001:db8::/64", Block, present)
		x.Set("2001:db8::1", Plan, present)
	}
	if len(x.contained)+len(x.networks)+slices.Max(x.lengths) > 0 {
		t.Errorf("got %+v, want an empty index", x)
	}
}

func TestDisplayRemovesOnlyALeadingPrefix(t *testing.T) {
	for account, want := range map[string]string{"%2:acme": "acme", "ac%2:me": "ac%2:me",
		"ac%252%3Ame": "ac%252%3Ame", "/login|%2:acme": "/login|%2:acme", "%2:%3:a": "%3:a"} {
		if got := Display(account); got != want {
			t.Errorf("%s: got %q, want %q", account, got, want)
		}
	}
}

func TestNetworkDoesNotAllocate(t *testing.T) {
	for _, key := range []string{"192.0.2.1", "2001:db8::1", "2001:db8::/64", "acme"} {
		if n := testing.AllocsPerRun(10, func() { Network(key) }); n > 0 {
			t.Errorf("%s: got %v allocations, want 0", key, n)
		}
	}
}

// The index has several chunks, and loses its keys in byte order.
func TestIndexFindsTheLowestOfManyKeys(t *testing.T) {
	var x Index
	var keys []string
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(2000) {
		keys = append(keys, fmt.Sprintf("2001:db8:0:%x::1", i+1))
		x.Set(keys[len(keys)-1], Plan, true)
	}
	slices.Sort(keys)
	for _, key := range keys {
		got := x.AppendSources(nil, budget.Template{}, "2001:db8::/48")
		if want := []Source{{Key: key}}; !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		x.Set(key, Plan, false)
	}
}

// BenchmarkIndex reports the index's memory and insertion time for each IPv6 address with a plan.
func BenchmarkIndex(b *testing.B) {
	const count = 100_000
	for _, format := range []string{"2001:%x:%x::1", "2001:db8::%x:%x"} {
		keys := make([]string, count)
		for i, n := range rand.New(rand.NewPCG(1, 2)).Perm(count) {
			keys[i] = fmt.Sprintf(format, n/1000+1, n%1000+1)
		}
		b.Run(format, func(b *testing.B) {
			var x Index
			before := heapSize()
			for b.Loop() {
				x = Index{}
				for _, key := range keys {
					x.Set(key, Plan, true)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/key")
			b.ReportMetric((heapSize()-before)/count, "B/key")
			runtime.KeepAlive(&x)
		})
	}
}

func heapSize() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
