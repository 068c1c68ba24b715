package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// crowdedKeys is a state with room for 100 accounts of one client and 125 of all.
type crowdedKeys struct {
	*life
	key int // the last one that was made up
}

func newCrowdedKeys(version Version) *crowdedKeys {
	s := newState(upgradeTo(version), keyed(put("b", hourly(5))))
	s.bounds.accounts, s.bounds.sampled = 100, 1
	return &crowdedKeys{life: &life{State: s}}
}

// ask has a client ask for a credit of a key, in a session that it closes.
func (s *crowdedKeys) ask(at budget.Instant, client uint64, key string) Result {
	ss := s.do(at, Command{OpenSession: &OpenSession{Budget: "b", Key: key, Client: client}})
	got := s.do(at, askFor(ss.Session, 1, ss.Revision, 1, 1))
	s.do(at, Command{Return: &Return{Session: ss.Session, Close: true}})
	return got
}

// makeUp has a client ask for new keys until it is refused.
func (s *crowdedKeys) makeUp(at budget.Instant, client uint64) (n int, last Result) {
	for ; ; n++ {
		s.key++
		if last = s.ask(at, client, fmt.Sprint("made-up-", s.key)); last.Code != CodeDone {
			return n, last
		}
	}
}

// TestMadeUpKeysLeaveRoom: a program that made up keys, and closed its sessions, once had all
// accounts, and until their windows ended nobody's new key got credits.
func TestMadeUpKeysLeaveRoom(t *testing.T) {
	s := newCrowdedKeys(version6)
	n, last := s.makeUp(0, 7)
	if want := "accounts: this client has about 100, and may have no more than 4 times as many as " +
		"are free of 125"; n != 100 || last.Code != CodeFull || last.Detail != want {
		t.Errorf("one client has %d accounts: %+v, want 100 and: %s", n, last, want)
	}
	if r := s.ask(0, 7, "made-up-1"); r.Code != CodeDone {
		t.Errorf("a key that it has: got %+v", r)
	}
	id := byte(0)
	reserve := func(client uint64) Result {
		id++
		c := reserveOf(id, "b", 1)
		c.Reserve.Whom.Key, c.Reserve.Whom.Client = fmt.Sprint("reserved-", id), client
		return s.do(0, c)
	}
	if r := reserve(7); r.Code != CodeFull {
		t.Errorf("a reservation for a new key: got %+v", r)
	}
	if r := reserve(8); r.Code != CodeDone {
		t.Errorf("a reservation of another client: got %+v", r)
	}
	if n, _ := s.makeUp(0, 8); n != 19 {
		t.Errorf("the next one has %d more accounts, want 19", n)
	}
	if n, _ := s.makeUp(0, 9); n != 4 {
		t.Errorf("the third has %d accounts, want 4", n)
	}
	if n, last := s.makeUp(0, 0); n != 1 || last.Detail != "accounts: 125 is the most" {
		t.Errorf("one that is not known has %d accounts: %+v, want what is left", n, last)
	}
	later := budget.Instant(time.Hour)
	if n, _ := s.makeUp(later, 7); n != 100 || len(sampledAccounts(s.State)) != 1 {
		t.Errorf("in the next window it has %d accounts, want 100: %v",
			n, sampledAccounts(s.State))
	}
	if err := Check(s.State); err != nil {
		t.Error(err)
	}
}

// TestAccountsBeforeTheirMakersCount: by earlier rules the table is as large as it was, for
// whoever comes first. What was made then counts for nobody later.
func TestAccountsBeforeTheirMakersCount(t *testing.T) {
	s := newCrowdedKeys(version6 - 1)
	if n, last := s.makeUp(0, 7); n != 100 || last.Detail != "accounts: 100 is the most" {
		t.Errorf("one client has %d accounts: %+v, want all", n, last)
	}
	s.do(0, upgradeTo(version6))
	if n, _ := s.makeUp(0, 7); n != 20 {
		t.Errorf("after the upgrade it has %d more, want 20", n)
	}
}

// TestClientsTogetherHaveWhatOneMay: however few keys are in the sample, and whoever made them,
// nobody is refused before all clients together have as many accounts as one may have.
func TestClientsTogetherHaveWhatOneMay(t *testing.T) {
	for clients := range uint64(3) {
		s := newCrowdedKeys(version6)
		s.bounds.accounts, s.bounds.sampled = 2000, sampledKeys
		for i := range uint64(s.bounds.accounts) {
			if r := s.ask(0, 1+i%(clients+1), fmt.Sprint("tenant-", i)); r.Code != CodeDone {
				t.Fatalf("%d clients, account %d: got %+v", clients+1, i, r)
			}
		}
		if r := s.ask(0, 99, "another"); r.Code != CodeDone {
			t.Errorf("the next client: got %+v", r)
		}
	}
}

// TestSampleIsFair: about one key in 64 is in the sample, however keys are named.
func TestSampleIsFair(t *testing.T) {
	const n = 50_000
	s := New(nil)
	for _, name := range []string{"%d", "tenant-%08d", "%x@example.com", "org/%d/team"} {
		in := 0
		for i := range n {
			if s.isSampled(fmt.Sprintf(name, 6*i)) {
				in++
			}
		}
		if got := in * sampledKeys; got < n*9/10 || got > n*11/10 {
			t.Errorf("%s: %d keys are taken for %d", name, n, got)
		}
	}
}

// TestMakersAreCounted compares the clients' accounts with a list of who asked first, in random
// logs with limits of several kinds, which roll, change, retire and are restored from snapshots.
func TestMakersAreCounted(t *testing.T) { forBothLedgers(t, testMakersAreCounted) }

func testMakersAreCounted(t *testing.T, v Version) {
	for seed := range uint64(20) {
		w := newMakerWorld(v, seed)
		most := 0
		for step := range 100 {
			w.wait()
			w.recount(0) // of accounts that were forgotten, and may be made anew
			client := 1 + w.rand.Uint64N(3)
			w.step(client)
			if w.rand.IntN(8) == 0 {
				w.s = restored(t, w.s, nil)
			}
			if err := Check(w.s); err != nil {
				t.Fatalf("seed %d step %d: %v", seed, step, err)
			}
			if want := w.recount(client); !maps.Equal(sampledAccounts(w.s), want) {
				t.Fatalf("seed %d step %d: clients have made %v, want %v",
					seed, step, sampledAccounts(w.s), want)
			}
			most = max(most, len(w.by))
		}
		if most < 5 {
			t.Errorf("seed %d: there were %d accounts", seed, most)
		}
	}
}

type makerWorld struct {
	s    *State
	rand *rand.Rand
	by   map[madeAccount]uint64 // who asked first
	jobs byte
}

// madeAccount names an account. The window is 0 if the account outlives it.
type madeAccount struct {
	accountID
	window budget.Window
}

func newMakerWorld(v Version, seed uint64) *makerWorld {
	w := &makerWorld{s: newState(upgradeTo(v)), rand: rand.New(rand.NewPCG(seed, 1))}
	w.s.bounds.sampled = 1
	w.do(w.put())
	return w
}

func (w *makerWorld) do(c Command) Result { return w.s.applyAt(w.s.t, c)[0] }

// wait lets time pass.
func (w *makerWorld) wait() {
	d := time.Duration(w.rand.IntN(8)) * time.Second
	if w.rand.IntN(20) == 0 {
		d = time.Minute
	}
	w.s.applyAt(w.s.t.Add(d))
}

// recount attributes the accounts that are new to a client, and returns how many each one has.
func (w *makerWorld) recount(client uint64) map[uint64]int {
	made, by := map[uint64]int{}, map[madeAccount]uint64{}
	count := func(name madeAccount) {
		by[name] = cmp.Or(w.by[name], client)
		made[by[name]]++
	}
	for _, l := range *field[map[uint64]*ledger.Limit](w.s.ledger, "limits") {
		id, keys := ownedTable(l)
		for _, key := range keys {
			count(madeAccount{accountID: accountID{id, key}})
		}
		for ago, window := range tablesOf(l) {
			if ago > 0 && l.Spec().Independent() {
				continue
			}
			for key := range window.accounts {
				name := madeAccount{accountID{l.Serial(), key}, l.Window() - budget.Window(ago)}
				if l.Spec().Lasts() {
					name.window = 0
				}
				count(name)
			}
		}
	}
	w.by = by
	return made
}

// put returns the command that puts one to three limits, perhaps in the place of others.
func (w *makerWorld) put() Command {
	all := []budget.Limit{
		{Metric: "m", Kind: budget.KindWindow, Amount: 50, Per: 10 * time.Second},
		{Metric: "m", Kind: budget.KindSliding, Amount: 60, Per: 40 * time.Second, Slots: 4},
		{Metric: "m", Kind: budget.KindBucket, Amount: 70, Per: 30 * time.Second, Burst: 50},
		{Metric: "m", Kind: budget.KindWindow, Amount: 80, Per: time.Minute},
	}
	w.rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return keyed(put("b", all[:1+w.rand.IntN(3)]...))
}

// step lets a client ask for credits, or reserve some, or something happen that makes no account.
func (w *makerWorld) step(client uint64) {
	key := fmt.Sprint("k", w.rand.IntN(6))
	switch n := w.rand.IntN(20); {
	case n == 0:
		w.do(w.put())
	case n < 4:
		w.jobs++
		c := reserveOf(w.jobs, "b", 3)
		c.Reserve.Whom.Key, c.Reserve.Whom.Client = key, client
		w.do(c)
	case n < 6:
		w.do(settleOf(w.jobs, budget.Credits(w.rand.IntN(4))))
	default:
		opened := w.do(Command{OpenSession: &OpenSession{Budget: "b", Key: key, Client: client}})
		r := &lease.Request{Session: opened.Session, Seq: 1, Revision: opened.Revision}
		for i := range opened.Limits {
			r.Asks = append(r.Asks, lease.Ask{Limit: i, Need: 1, Want: 5})
		}
		w.do(Command{Acquire: r})
		w.do(Command{Return: &Return{Session: opened.Session, Close: w.rand.IntN(2) == 0}})
	}
}
