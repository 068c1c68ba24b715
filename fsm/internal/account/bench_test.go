package account

import "testing"

// BenchmarkDecide makes central decisions: it grants a credit, computes the reset time, and
// confirms the credit. A busy key has a request every millisecond, so its lists are full.
func BenchmarkDecide(b *testing.B) {
	for _, c := range []struct {
		name  string
		limit Limit
	}{
		{"fixed", fixed(1e9, minute)}, {"first-hit", firstHit(1e9, minute)},
		{"sliding", sliding(1e9, minute)}, {"bucket", bucket(1e6, 1e9)}, {"slots", slots(1e9, minute)},
	} {
		var a, scratch Account
		window := Window{0, Instant(minute)}
		decide := func(reset bool) {
			a.Advance(a.At.Add(ms))
			end, _ := a.Grant(1, a.At.Add(2*second))
			if reset {
				a.ReadyAt(c.limit.Capacity(), nil, &scratch)
			}
			a.Return(Lease{End: end}, 0, 1, a.At)
		}
		busy := func(name string, f func()) {
			b.Run(c.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				a.Init(c.limit, window, epoch)
				for range 150_000 {
					decide(false)
				}
				for b.Loop() {
					f()
				}
			})
		}
		b.Run(c.name+"/new", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				a.Init(c.limit, window, epoch)
				decide(true)
			}
		})
		busy("busy", func() { decide(true) })
		busy("busy-without-reset-time", func() { decide(false) })
		busy("edit", func() {
			a.Limit.Amount++
			a.Edit(c.limit, a.Window)
		})
	}
}
