package fsm

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

// scanReserve reads a reserve or a settle command.
func scanReserve(t *testing.T, words []string) Command {
	t.Helper()
	id := ReservationID{words[1][0]}
	var cost []Cost
	seq, amount := uint64(0), budget.Credits(0)
	var instead *ReservationID
	lifetime, ttl, cancel := time.Minute, time.Duration(0), false
	rest := words[2:]
	if words[0] == "reserve" {
		rest = rest[1:]
	}
	for _, w := range rest {
		switch name, n, _ := strings.Cut(w, "="); name {
		case "for":
			lifetime = scan(t, n, budget.ParsePer)
		case "ttl":
			ttl = scan(t, n, budget.ParsePer)
		case "seq":
			seq = uint64(scan(t, n, strconv.Atoi))
		case "amount":
			amount = budget.Credits(scan(t, n, strconv.Atoi))
		case "instead":
			instead = &ReservationID{n[0]}
		case "cancel":
			cancel = true
		default:
			cost = append(cost, Cost{Name: name, N: budget.Credits(scan(t, n, strconv.Atoi))})
		}
	}
	if words[0] == "settle" {
		return Command{Settle: &Settle{ID: id, Used: cost, Cancel: cancel}}
	}
	whom := OpenSession{Amount: amount}
	whom.Budget, whom.Key, _ = strings.Cut(words[2], "/")
	if strings.Contains(whom.Key, "=") {
		for _, label := range strings.Split(whom.Key, ",") {
			name, value, _ := strings.Cut(label, "=")
			whom.Labels = append(whom.Labels, budget.Label{Name: name, Value: value})
		}
		whom.Key = ""
	}
	return Command{Reserve: &Reserve{ID: id, Whom: whom, Cost: cost, Lifetime: lifetime,
		Seq: seq, Instead: instead, TTL: ttl}}
}

func showReservation(r ReservationStatus) string {
	states := [...]string{"open", "settled", "cancelled", "expired"}
	out := states[r.State]
	if r.State == ReservationOpen {
		return out + fmt.Sprintf(" begin within %s, over in %s",
			budget.FormatPer(r.Begin), budget.FormatPer(r.Left))
	}
	for _, c := range r.Used {
		out += fmt.Sprintf(" %s=%d", c.Name, c.N)
	}
	return out
}

func reserveOf(id byte, name string, n budget.Credits) Command {
	return Command{Reserve: &Reserve{ID: ReservationID{id}, Whom: OpenSession{Budget: name},
		Cost: []Cost{{Name: "m", N: n}}, Lifetime: time.Minute}}
}

func settleOf(id byte, n budget.Credits) Command {
	return Command{Settle: &Settle{ID: ReservationID{id}, Used: []Cost{{Name: "m", N: n}}}}
}

// TestSettlingTwiceCreditsOnce: the answer to a settle was lost with its leader. The caller says it
// again to the next one, which was restored from a snapshot, and nothing is credited a second time.
func TestSettlingTwiceCreditsOnce(t *testing.T) {
	r := replicasAt(t, LatestVersion)
	r.at(t, 0, put("a", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}))
	r.at(t, 0, reserveOf(1, "a", 60), reserveOf(2, "a", 40))
	first := r.at(t, 1, settleOf(1, 10))
	r.open(t)
	again := r.at(t, 2, settleOf(1, 10))
	if !reflect.DeepEqual(first, again) || first[0].Reservation.State != ReservationSettled {
		t.Errorf("got %s, and then %s", show(first[0]), show(again[0]))
	}
	if st, _ := r.a.Budget("a", ""); st.Limits[0].Used != 50 {
		t.Errorf("%d credits are charged, want 10 that were used and 40 that are reserved",
			st.Limits[0].Used)
	}
}

// TestAReservationTakesTheRoomOfAnother: nobody gets it in between, and the answer may be lost. An
// id that was known too late once left a moment in which another job took the room of a running
// one.
func TestAReservationTakesTheRoomOfAnother(t *testing.T) {
	r := replicasAt(t, LatestVersion)
	r.at(t, 0, put("a", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}))
	r.at(t, 0, reserveOf(1, "a", 60))
	named := reserveOf(2, "a", 60)
	named.Reserve.Instead = &ReservationID{1}
	for range 2 {
		got := r.at(t, 1, named, reserveOf(3, "a", 41))
		if got[0].Code != CodeDone || got[1].Code != CodeDenied || got[1].Denial.Left != 40 {
			t.Errorf("got %s, and %s for another one", show(got[0]), show(got[1]))
		}
		r.open(t)
	}
	if first, _ := r.a.Reservation(ReservationID{1}, 0); first.State != ReservationCancelled {
		t.Errorf("the first one is %+v", first)
	}
}

// TestWhatIsOwedIsRestored: an account owes the same once its node has started again.
func TestWhatIsOwedIsRestored(t *testing.T) {
	r := replicasAt(t, LatestVersion)
	r.at(t, 0, put("a", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}))
	r.at(t, 0, reserveOf(1, "a", 100))
	r.at(t, 0, settleOf(1, 130))
	if s := restored(t, r.a, nil); s.ledger.Counts().Owing != 1 || s.Hash() != r.a.Hash() {
		t.Errorf("%d accounts owe something, want 1, and the same state", s.ledger.Counts().Owing)
	}
}

// TestReservationsAreBounded: a budget cannot keep out others, and closed reservations make room
// for new ones.
func TestReservationsAreBounded(t *testing.T) {
	r := replicasAt(t, LatestVersion)
	r.a.bounds.reservations = 3
	limit := budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}
	r.at(t, 0, put("a", limit), put("b", limit), put("c", limit))
	for i, want := range []string{
		"done", "done", `full (reservations: budget "a" has 2 open ones, and may have no more than are`,
		"done", "full (reservations: 3 is the most)",
	} {
		name := "a"
		if i > 2 {
			name = "b"
		}
		if got := show(r.at(t, 0, reserveOf(byte(i), name, 1))[0]); !strings.HasPrefix(got, want) {
			t.Errorf("%d: got %s, want %s", i, got, want)
		}
	}
	r.at(t, 0, settleOf(0, 1))
	if got := r.at(t, 0, reserveOf(9, "c", 1), settleOf(0, 1)); got[0].Code != CodeDone ||
		got[1].Code != CodeUnknownReservation {
		t.Errorf("got %s and %s, want the closed one to make room", show(got[0]), show(got[1]))
	}
}

// TestRandomReservations: whatever is repeated, and however late, callers are told the same, and
// what they reserved and did not give back is within the limit.
func TestRandomReservations(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	r := replicasAt(t, LatestVersion)
	r.at(t, 0, put("a", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute}),
		put("b", budget.Limit{Metric: "m", Amount: 100, Per: 16 * time.Second, Kind: budget.KindBucket}),
		put("c", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute, Kind: budget.KindSliding}))
	charged := map[budget.Window]budget.Credits{} // of a, which never owes
	windows := map[byte]budget.Window{}
	settled := map[byte]ReservationStatus{}
	costs := map[byte]budget.Credits{}
	for range 200 {
		if rng.IntN(10) == 0 {
			r.open(t)
		}
		at := r.a.T().Add(time.Duration(rng.IntN(4)) * time.Second) // no id is forgotten
		id := byte(rng.IntN(60))
		name := []string{"a", "b", "c"}[id%3]
		window := budget.Window(at / budget.Instant(time.Minute))
		if rng.IntN(2) == 0 {
			n := budget.Credits(id/2 + 1)
			res := r.at(t, at, reserveOf(id, name, n))[0]
			if _, known := costs[id]; res.Code == CodeDone && !known {
				costs[id], windows[id] = n, window
				if name == "a" {
					charged[window] += n
				}
			}
			continue
		}
		used := budget.Credits(rng.IntN(int(id/2) + 2))
		if name != "a" {
			used *= 2
		}
		res := r.at(t, at, settleOf(id, used))[0]
		n, known := costs[id]
		if known != (res.Code == CodeDone) {
			t.Fatalf("seed %d: reservation %d is known: %t, and a settle came to %s", seed, id, known,
				show(res))
		}
		if res.Code != CodeDone {
			continue
		}
		before, again := settled[id]
		if again && !reflect.DeepEqual(before, *res.Reservation) {
			t.Fatalf("seed %d: settled as %+v, and then as %+v", seed, before, *res.Reservation)
		}
		settled[id] = *res.Reservation
		if !again && name == "a" && window == windows[id] && res.Reservation.State == ReservationSettled {
			charged[window] -= n - res.Reservation.Used[0].N
		}
		if st, _ := r.a.Budget("a", ""); st.Limits[0].Used != charged[window] && name == "a" {
			t.Fatalf("seed %d: %d are charged to window %d, want %d", seed, st.Limits[0].Used, window,
				charged[window])
		}
	}
	for window, n := range charged {
		if n > 100 {
			t.Errorf("seed %d: window %d was charged %d of 100", seed, window, n)
		}
	}
	if len(settled) == 0 {
		t.Errorf("seed %d: nothing was settled", seed)
	}
}

// BenchmarkReserve measures a reservation and its settlement while 200,000 others are open. Frozen
// says for how long entries wait for a snapshot then.
func BenchmarkReserve(b *testing.B) {
	s := newState(upgradeTo(LatestVersion), put("a", hourly(1e9)))
	reserve := func(id uint64) Command {
		c := reserveOf(0, "a", 2)
		binary.BigEndian.PutUint64(c.Reserve.ID[:], id)
		return c
	}
	for id := range uint64(200_000) {
		s.applyAt(0, reserve(id+1))
	}
	began := time.Now()
	s.Freeze()
	frozen := time.Since(began)
	id := uint64(1e6)
	b.ReportAllocs()
	for b.Loop() {
		id++
		c := reserve(id)
		if got := s.applyAt(0, c)[0]; got.Code != CodeDone {
			b.Fatal(show(got))
		}
		s.applyAt(0, Command{Settle: &Settle{ID: c.Reserve.ID, Cancel: true}})
	}
	b.ReportMetric(float64(frozen.Microseconds()), "frozen-µs")
}
