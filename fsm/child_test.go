package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// scanChild reads the script commands parent and child.
func scanChild(t *testing.T, words []string) Command {
	t.Helper()
	if words[0] == "parent" {
		c := scanCommand(t, append([]string{"session"}, words[1:]...))
		c.OpenSession.Parent = true
		return c
	}
	o, rest := &lease.Open{}, []string{"acquire"}
	for _, w := range words[1:] {
		switch name, value, _ := strings.Cut(w, "="); {
		case name == "floor":
			o.Floor = uint64(scan(t, value, strconv.Atoi))
		case name == "key":
			o.Key = value
		case name == "label":
			label, text, _ := strings.Cut(value, ":")
			o.Labels = append(o.Labels, budget.Label{Name: label, Value: text})
		case name == "close":
			o.Close = append(o.Close, lease.SessionID(scan(t, value, strconv.Atoi)))
		case w == "waits":
			o.Waits = true
		case w[0] == 'p':
			scanf(t, w, "p%d", &o.Parent)
		case w[0] == 'n':
			scanf(t, w, "n%d", &o.Serial)
		default:
			rest = append(rest, w)
		}
	}
	c := scanAcquire(t, rest)
	c.Acquire.Open = o
	return c
}

func parentOn(name string) Command {
	return Command{OpenSession: &OpenSession{Budget: name, Parent: true}}
}

// opening returns the first request of a key, for exactly need credits.
func opening(
	parent lease.SessionID, serial, revision uint64, key string, need budget.Credits,
) Command {
	c := ask(0, 1, revision, need)
	c.Acquire.Open = &lease.Open{Parent: parent, Serial: serial, Key: key}
	return c
}

// closing adds a floor and children to close to an opening request.
func closing(c Command, floor uint64, ids ...lease.SessionID) Command {
	c.Acquire.Open.Floor, c.Acquire.Open.Close = floor, ids
	return c
}

// parentState returns a state with the keyed budget "b" at revision 1, and parent session 1.
func parentState(l budget.Limit) *State {
	return newState(upgradeTo(LatestVersion), keyed(put("b", l)), parentOn("b"))
}

// TestSparseKeysKeepNoSessions: each request closes the child of the one before.
func TestSparseKeysKeepNoSessions(t *testing.T) {
	s := parentState(hourly(1000))
	var res Result
	for serial := uint64(1); serial <= 300; serial++ {
		c := closing(opening(1, serial, 1, fmt.Sprint("k", serial%3), 1), serial, res.Session)
		res = s.applyAt(0, c)[0]
		if res.Code != CodeDone || len(s.sessions) != 2 || len(s.sessions[1].Family.Closed) > 0 {
			t.Fatalf("request %d: got %s and\n%s", serial, show(res), showState(s))
		}
	}
	if got := res.Balances[0]; got.Left != 900 || got.Holders != 1 {
		t.Errorf("got %+v, want 900 left and 1 holder: closed children do not share an account", got)
	}
}

// TestClosedSerialsAreBounded: a client that never raises its floor cannot grow its parent, and
// none of its requests is charged twice.
func TestClosedSerialsAreBounded(t *testing.T) {
	const last = maxClosedSerials + 100
	s := parentState(hourly(2 * last))
	held := s.applyAt(0, opening(1, 2, 1, "held", 1))[0] // serial 1 is delayed
	var res Result
	for serial := uint64(3); serial <= last; serial++ {
		res = s.applyAt(0, closing(opening(1, serial, 1, "k", 1), 0, res.Session))[0]
	}
	if got := len(s.sessions[1].Family.Closed); got != maxClosedSerials {
		t.Errorf("the parent remembers %d serials, want %d", got, maxClosedSerials)
	}
	s = restored(t, s, nil)
	if again := s.applyAt(0, opening(1, 2, 1, "held", 1))[0]; again.Session != held.Session ||
		!reflect.DeepEqual(again.Grants, held.Grants) {
		t.Errorf("a retry below the forced floor: got %s, want %s", show(again), show(held))
	}
	for serial := uint64(1); serial < last; serial++ {
		if got := s.applyAt(0, opening(1, serial, 1, "k", 1))[0]; serial != 2 && got.Code != CodeStale {
			t.Fatalf("serial %d: got %s, want stale", serial, show(got))
		}
	}
}

// TestFrozenParentDoesNotChange: a child that ends writes to its parent without touching it.
func TestFrozenParentDoesNotChange(t *testing.T) {
	s := parentState(hourly(10))
	s.applyAt(0, opening(1, 1, 1, "a", 1), opening(1, 2, 1, "b", 1),
		closing(opening(1, 3, 1, "c", 1), 0, 3))
	want, image := snapshotOf(t, s), s.Freeze()
	s.applyAt(0, Command{Return: &Return{Session: 2, Close: true}},
		closing(opening(1, 4, 1, "d", 1), 3, 4))
	var got bytes.Buffer
	if err := image.Write(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the frozen image has changed: %v", err)
	}
	if err := Check(s); err != nil {
		t.Error(err)
	}
}

// TestOpeningRequestsAreChargedOnce sends copies of earlier requests between new ones, while
// children are closed or expire, the floor rises, overrides change and leaders fail over.
func TestOpeningRequestsAreChargedOnce(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(sample(16)) {
		rng, r := rand.New(rand.NewPCG(seed, 27)), openReplicas(t)
		parent := parentOn("b")
		parent.OpenSession.Source = &Source{Program: "shop", Host: "web-1"}
		r.at(t, 0, upgradeTo(LatestVersion), keyed(put("b", hourly(20))), parent)
		var sent []Command
		leases := map[uint64]lease.ID{}
		for range 150 {
			key, serial := fmt.Sprint("k", rng.IntN(3)), uint64(len(sent)+1)
			child := lease.SessionID(2 + rng.IntN(len(sent)+1))
			c := closing(opening(1, serial, 1, key, 1), serial-min(serial, rng.Uint64N(40)), child)
			c.Acquire.Open.Waits = rng.IntN(4) == 0
			sent = append(sent, c)
			switch rng.IntN(8) {
			case 0:
				r.open(t)
			case 1:
				r.at(t, r.a.t, Command{Return: &Return{Session: child, Close: true}})
			case 2:
				r.at(t, r.a.t, Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key,
					Amount: 1 + budget.Credits(rng.IntN(30)), For: 5 * time.Minute}})
			}
			c = sent[len(sent)-1-rng.IntN(min(len(sent), 12))]
			res := r.at(t, r.a.t, c)[0]
			r.at(t, r.a.t.Add(time.Duration(rng.IntN(40))*time.Second))
			serial = c.Acquire.Open.Serial
			first, charged := leases[serial]
			switch {
			case res.Code != CodeDone && res.Code != CodeDenied && res.Code != CodeStale:
				t.Fatalf("seed %d, serial %d: got %s", seed, serial, show(res))
			case res.Code != CodeDone:
			case charged && first != res.Grants[0].Lease:
				t.Fatalf("seed %d, serial %d: got %s after lease %d",
					seed, serial, show(res), first)
			default:
				leases[serial] = res.Grants[0].Lease
			}
		}
		if len(leases) < 20 {
			t.Errorf("seed %d: only %d requests were granted", seed, len(leases))
		}
	}
}

// TestChildSessionsCanBreak plants each way in which parents and children can be inconsistent.
func TestChildSessionsCanBreak(t *testing.T) {
	for name, fault := range map[string]func(*State){
		"too early":       func(s *State) { s.version = version6 },
		"not indexed":     func(s *State) { clear(s.childSessions) },
		"indexed twice":   func(s *State) { s.childSessions[1][9] = 2 },
		"another owner":   func(s *State) { s.sessions[2].Owner = "eve" },
		"closed and open": func(s *State) { s.sessions[1].Family.Closed = []uint64{1} },
		"out of order":    func(s *State) { s.sessions[1].Family.Closed = []uint64{5, 4} },
		"parent has key":  func(s *State) { s.sessions[1].Key = "a" },
	} {
		s := parentState(hourly(10))
		s.applyAt(0, opening(1, 1, 1, "a", 1))
		if fault(s); childSessionsOK(s) == nil {
			t.Errorf("%s: not detected", name)
		}
	}
}

// BenchmarkColdKeys decodes and applies entries of 64 opening requests, each of a new key. Every
// request closes a child of the entry before.
func BenchmarkColdKeys(b *testing.B) {
	s := parentState(budget.Limit{Metric: "m", Amount: 100, Per: time.Second})
	e, serial := Entry{Epoch: 1, Commands: make([]Command, 64)}, uint64(0)
	results := make([]Result, len(e.Commands))
	b.ReportAllocs()
	for b.Loop() {
		e.Stamp += budget.Instant(time.Millisecond)
		floor := serial + 1
		for i := range e.Commands {
			serial++
			key := strconv.FormatUint(serial, 10)
			e.Commands[i] = closing(opening(1, serial, 1, key, 1), floor, results[i].Session)
		}
		data, err := EncodeEntry(e)
		if err != nil {
			b.Fatal(err)
		}
		decoded, err := DecodeEntry(data)
		if results = s.Apply(s.index+1, 1, decoded); err != nil || results[0].Code != CodeDone {
			b.Fatalf("got %+v, %v", results, err)
		}
	}
}
