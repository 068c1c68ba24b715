package fsm

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
)

// anyEntry draws an entry with numbers of every length. Most of its commands are Acquires.
func anyEntry(r *rand.Rand, others bool) Entry {
	n := func() int64 { return int64(r.Uint64()>>r.IntN(64)) * int64(1-2*r.IntN(2)) }
	u := func() uint64 { return r.Uint64() >> r.IntN(64) }
	e := Entry{Epoch: u() * uint64(r.IntN(2))}
	e.Stamp = budget.Instant(u() / 8 * uint64(r.IntN(2)))
	for range r.IntN(40) {
		req := &lease.Request{Session: lease.SessionID(u()), Seq: u(), Revision: u()}
		for range r.IntN(4) {
			a := lease.Ask{Limit: int(n()), Need: budget.Credits(n()), Want: budget.Credits(n())}
			a.Lease = lease.ID(u() * uint64(r.IntN(2)))
			a.Keep = budget.Credits(n() * int64(r.IntN(2)))
			a.TTL = time.Duration(n() * int64(r.IntN(2)))
			a.Due = budget.Credits(n() * int64(r.IntN(2)))
			a.Reserved = budget.Credits(n() * int64(r.IntN(2)))
			a.HeldBelow = uint32(n() * int64(r.IntN(2)))
			req.Asks = append(req.Asks, a)
		}
		for range r.IntN(30) * r.IntN(2) {
			req.Returns = append(req.Returns, lease.Return{Lease: lease.ID(u()),
				Window: budget.Window(n()), Amount: budget.Credits(n())})
		}
		for range r.IntN(4) * r.IntN(2) {
			req.Ended = append(req.Ended, u())
		}
		for range r.IntN(9) * r.IntN(2) {
			req.Spent = append(req.Spent, lease.Spent{Lease: lease.ID(u()), Window: budget.Window(n()),
				Tick: int(n()), Amount: budget.Credits(n()), Early: time.Duration(n() * int64(r.IntN(2)))})
		}
		for range r.IntN(3) * r.IntN(2) {
			req.Corrections = append(req.Corrections,
				lease.Correction{Life: u(), Amount: budget.Credits(n()),
					Held: budget.Credits(n() * int64(r.IntN(2)))})
		}
		for range r.IntN(3) * r.IntN(2) {
			amount := func() budget.Credits { return budget.Credits(n() * int64(r.IntN(2))) }
			req.Parts = append(req.Parts,
				lease.PartsAsk{Limit: u(), Keep: amount(), Need: amount(), Want: amount(), Spent: amount(),
					Cooldown: parts.Cooldown{0: amount(), parts.CooldownSteps - 1: amount()}})
		}
		if r.IntN(2) == 0 {
			req.Open = &lease.Open{Parent: lease.SessionID(u()), Serial: u(),
				Floor: u() * uint64(r.IntN(2)), Key: strings.Repeat("ä", r.IntN(20)), Waits: r.IntN(2) == 0}
			for range r.IntN(3) {
				req.Open.Labels = append(req.Open.Labels,
					budget.Label{Name: "org", Value: strings.Repeat("x", r.IntN(30))})
				req.Open.Close = append(req.Open.Close, lease.SessionID(u()))
			}
		}
		c := Command{Acquire: req}
		if r.IntN(4) == 0 {
			c = Command{Decide: anyBatch(r, n, u)}
		}
		if others && r.IntN(9) == 0 {
			c = []Command{
				{Return: &Return{Session: 3, Close: true}}, {OpenSession: &OpenSession{Budget: "b"}},
				put("b"), {Decide: &direct.Batch{}}, {}, {Acquire: req, DeleteBudget: &DeleteBudget{Name: "b"}},
			}[r.IntN(6)]
		}
		e.Commands = append(e.Commands, c)
	}
	return e
}

// anyBatch draws a batch, valid or not, with signed numbers from n and unsigned ones from u.
func anyBatch(r *rand.Rand, n func() int64, u func() uint64) *direct.Batch {
	b := &direct.Batch{Serial: u() * uint64(r.IntN(2)), Floor: u() * uint64(r.IntN(2)),
		TTL: time.Duration(n() * int64(r.IntN(2))), Items: bytes.Repeat([]byte{0xff}, r.IntN(30))}
	for range 1 + r.IntN(2) {
		b.Sessions = append(b.Sessions, direct.Session{ID: lease.SessionID(u()), Revision: u()})
	}
	for range r.IntN(3) {
		b.Unused = append(b.Unused, direct.ItemID{Serial: u(), Item: int(n())})
	}
	for range r.IntN(3) {
		b.Reserved = append(b.Reserved,
			direct.Reserved{Item: int(n()), Limit: int(n()), Amount: budget.Credits(n())})
	}
	for range r.IntN(3) {
		b.Forbidden = append(b.Forbidden, int(n()))
	}
	return b
}

// TestEntryCodec: entries that are written and read by hand are the same as by the library. A log
// outlives the program that wrote it.
func TestEntryCodec(t *testing.T) {
	for _, c := range []struct {
		of    reflect.Type
		known int
	}{
		{reflect.TypeFor[Entry](), 5},
		{reflect.TypeFor[lease.Request](), 12}, // Wait and Waited are not in the log
		{reflect.TypeFor[lease.PartsAsk](), 6},
		{reflect.TypeFor[lease.Open](), 7},
		{reflect.TypeFor[budget.Label](), 2},
		{reflect.TypeFor[lease.Spent](), 5},
		{reflect.TypeFor[lease.Ask](), 11}, // nor is Spare
		{reflect.TypeFor[lease.Return](), 4},
		{reflect.TypeFor[direct.Batch](), 12}, // Holds and Updates take the general codec
		{reflect.TypeFor[direct.Session](), 2},
		{reflect.TypeFor[direct.ItemID](), 2},
		{reflect.TypeFor[direct.Reserved](), 3},
	} {
		if n := c.of.NumField(); n != c.known {
			t.Errorf("%v has %d fields, and the codec knows of %d", c.of, n, c.known)
		}
	}
	r := rand.New(rand.NewPCG(6, 2))
	known := 0
	for range sample(5_000) {
		e := anyEntry(r, r.IntN(2) == 0)
		want, err := codec.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		got, err := appendEntry(nil, &e)
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%+v: got %x, %v, want %x", e, got, err, want)
		}
		if sameReading(t, want) {
			known++
		}
		// Damaged bytes are read as the library reads them, or not at all.
		damaged := bytes.Clone(want)
		damaged[r.IntN(len(damaged))] = byte(r.IntN(256))
		sameReading(t, damaged[:len(damaged)-r.IntN(2)])
	}
	if known < sample(2_000) {
		t.Errorf("the reader knew %d of %d entries", known, sample(5_000))
	}
}

// sameReading fails if the reader takes b for something else than the library does.
func sameReading(t *testing.T, b []byte) (known bool) {
	t.Helper()
	got, known := readEntry(b)
	if !known {
		return false
	}
	var want Entry
	if err := codec.Unmarshal(b, &want); err != nil {
		t.Fatalf("%x: the reader takes for %+v what is none: %v", b, got, err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%x: got %+v, want %+v", b, got, want)
	}
	return true
}

// FuzzReadEntry: the reader never takes bytes for something else than the library does.
func FuzzReadEntry(f *testing.F) {
	r := rand.New(rand.NewPCG(6, 3))
	for range 8 {
		f.Add(encoded(f, anyEntry(r, false)))
	}
	f.Fuzz(func(t *testing.T, data []byte) { sameReading(t, data) })
}

// TestDigestRecord: the record that a digest is the hash of has the bytes that the library writes.
// If a digest changed with the code, nodes of different releases would seem to differ.
func TestDigestRecord(t *testing.T) {
	for _, c := range []struct {
		of    reflect.Type
		known int
	}{
		{reflect.TypeFor[Result](), 27}, // Holds and Renewed are not encoded
		{reflect.TypeFor[Decided](), 4},
		{reflect.TypeFor[lease.Grant](), 6},
		{reflect.TypeFor[lease.Denial](), 8}, // the recall flags are not encoded
	} {
		if n := c.of.NumField(); n != c.known {
			t.Errorf("%v has %d fields, and apply.go knows of %d", c.of, n, c.known)
		}
	}
	r := rand.New(rand.NewPCG(1, 7))
	n := func() int64 { return int64(r.Uint64()>>r.IntN(64)) * int64(1-2*r.IntN(2)) }
	u := func() uint64 { return r.Uint64() >> r.IntN(64) } // numbers of every length
	for range sample(20_000) {
		s := &State{index: u(), t: budget.Instant(n()), epoch: u()}
		s.digest[r.IntN(digestSize)] = byte(r.IntN(256))
		var results []Result
		for range r.IntN(30) {
			res := Result{Code: Code(r.IntN(14)), Revision: u() * uint64(r.IntN(2))}
			for range r.IntN(4) * r.IntN(2) {
				res.Grants = append(res.Grants, lease.Grant{Lease: lease.ID(u()), Limit: r.IntN(3),
					Window: budget.Window(n()), Amount: budget.Credits(n()), TTL: 3, Timed: r.IntN(2) == 0})
			}
			if r.IntN(3) == 0 {
				res.Denial = &lease.Denial{Limit: r.IntN(3), Left: budget.Credits(n()), RetryAfter: 1,
					Guess: r.IntN(2) == 0, Refilled: time.Duration(n() * int64(r.IntN(2)))}
			}
			res.Limit = r.IntN(2) * r.IntN(400)
			for range r.IntN(2) * r.IntN(3) {
				res.Taken = append(res.Taken, budget.Credits(n()))
			}
			switch r.IntN(14) {
			case 13:
				res.Parts = []lease.PartsGrant{{Limit: u(), Size: budget.Credits(n())}}
			case 12:
				res.Spend = &spend.Answer{Decisions: []spend.Decision{{Amount: budget.Credits(n())}}}
			case 10:
				res.Decided = &Decided{Answers: make([]byte, r.IntN(30)), Confirm: r.IntN(2) == 0,
					Elapsed: time.Duration(n() * int64(r.IntN(2)))}
			case 11:
				res.Reservation = &ReservationStatus{Begin: 1}
			case 0:
				res.Detail = "full"
			case 1:
				res.Session, res.Limits = 7, []budget.Limit{
					{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: 1e9}}
				if r.IntN(2) == 0 { // there are none without limits
					res.Levels, res.Lives = budget.Levels{{Budget: "b", Limits: 1}}, []uint64{u()}
				}
			case 4:
				res.Session = lease.SessionID(u())
			case 5:
				res.Session, res.Template = 7, "{org}"
			case 6:
				res.Session, res.Levels = 7, budget.Levels{{Budget: "b"}}
			case 2:
				res.Created = true
			case 3:
				res.Rules = &budget.Rules{Mode: budget.ModeStrict, Unlimited: []string{"m"}}
			}
			results = append(results, res)
		}
		want, err := codec.Marshal(struct {
			_       struct{} `cbor:",toarray"`
			Before  [digestSize]byte
			Index   uint64
			T       budget.Instant
			Epoch   uint64
			Results []Result
		}{Before: s.digest, Index: s.index, T: s.t, Epoch: s.epoch, Results: results})
		if err != nil {
			t.Fatal(err)
		}
		got, err := s.appendDigestRecordV9(nil, results)
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%+v:\n% x, %v, want\n% x", results, got, err, want)
		}
	}
}
