package fsm

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// plainSnapshot writes the snapshot of a state in the simplest way: it walks the tables as they
// are, and leaves all encoding to the library. An Image, which is written later and by hand, must
// have the same bytes. Key settings and usage histories have one encoder only, which writes them
// here at once, without freezing them.
func plainSnapshot(t fataler, s *State) []byte {
	t.Helper()
	usageHeader, histories := s.usage.Snapshot(false)
	rules := s.version
	if rules == version1 {
		rules = 0
	}
	items := []any{header{
		Audit: s.audit.Snapshot(), Usage: usageHeader,

		Form: snapshotFormat, Version: SnapshotVersion, T: s.t, Epoch: s.epoch, Index: s.index,
		Term: s.term, Entries: s.entries, Digest: s.digest, Last: s.last,
		Budgets: len(s.budgets), Tombstones: len(tombstonesOf(s)), Sessions: len(s.sessions),
		Origin: s.origin, Calendar: s.calendar.Snapshot(), Rules: rules, Cluster: s.cluster,
		UnusedUntil: s.unusedUntil,
	}}
	for _, name := range slices.Sorted(maps.Keys(s.budgets)) {
		p := s.budgets[name]
		item := budgetItem{Budget: p.definition(), Revision: p.revision, Changes: p.changes,
			Documents: p.documents, Dormant: p.dormant}
		var accounts []any
		for _, l := range p.states {
			life, ofLimit := plainLimit(l)
			if !s.version.has(featureKeySettings) {
				life.Overrides = overrideItems(s, l)
			}
			item.States, accounts = append(item.States, life), append(accounts, ofLimit...)
		}
		table := p.settings.Snapshot(false)
		if s.version.has(featureKeySettings) {
			item.Keys, accounts = table.Item(), append(accounts, table.Write)
		}
		items = append(append(items, item), accounts...)
	}
	for _, g := range tombstonesOf(s) {
		items = append(items, g)
	}
	for ss := s.lru.oldest; ss != nil; ss = ss.newer {
		items = append(items, ss)
	}
	items = append(items, histories.Write)
	return encodeItems(t, items)
}

// plainLimit returns the item of a limit and those of its accounts, from the limit's fields.
func plainLimit(l *ledger.Limit) (item ledger.LimitItem, accounts []any) {
	instant := func(name string) budget.Instant { return *field[budget.Instant](l, name) }
	item = ledger.LimitItem{Serial: l.Serial(), Window: l.Window(), Created: l.Created(),
		ClosedUntil: instant("closedUntil"), TimedUntil: instant("timedUntil"),
		LostLeasesEnd: instant("lostLeasesEnd"), WrittenOff: *field[budget.Credits](l, "writtenOff"),
		RateHistory: *field[[]budget.Pace](l, "rateHistory"),
		Overrides:   itemOf(l).Overrides, Keys: itemOf(l).Keys}
	for i, table := range tablesOf(l) {
		if item.TimedUntil > 0 {
			item.TablesUntil = append(item.TablesUntil, table.timedUntil)
		}
		if i == 0 {
			item.Accounts = len(table.accounts)
		} else {
			item.Past = append(item.Past, len(table.accounts))
		}
		for _, key := range slices.Sorted(maps.Keys(table.accounts)) {
			accounts = append(accounts, table.item(key))
		}
	}
	return item, accounts
}

// encodeItems encodes items in order. An item that is a function writes itself.
func encodeItems(t fataler, items []any) []byte {
	t.Helper()
	var b bytes.Buffer
	out := codec.NewWriter(&b)
	for _, item := range items {
		write, ok := item.(func(*codec.Writer) error)
		if !ok {
			write = func(out *codec.Writer) error { return out.Encode(item) }
		}
		if err := write(out); err != nil {
			t.Fatalf("encode %+v: %v", item, err)
		}
	}
	if err := out.Flush(); err != nil {
		t.Fatalf("%v", err)
	}
	return b.Bytes()
}

// exposure is an image of a state that goes on, with the snapshot that it must write.
type exposure struct {
	image *Image
	want  []byte
}

func expose(t fataler, s *State) exposure {
	t.Helper()
	write := plainSnapshot
	if !s.version.before10() { // plainLimit cannot read its accounts
		write = snapshotOf
	}
	want := write(t, s)
	if got := snapshotOf(t, s); !bytes.Equal(got, want) {
		t.Fatalf("index %d: the snapshot is\n%x, want\n%x", s.index, got, want)
	}
	return exposure{s.Freeze(), want}
}

func (x exposure) check(t fataler) {
	t.Helper()
	var b bytes.Buffer
	if err := x.image.Write(&b); err != nil {
		t.Fatalf("%v", err)
	}
	if !bytes.Equal(b.Bytes(), x.want) {
		t.Fatalf("the image of index %d became\n%x, want\n%x", x.image.Index(), b.Bytes(), x.want)
	}
}

// TestImagesStay takes an image at each index of random logs, and writes it after more of the log
// was applied. It always has the bytes of the state at that index.
func TestImagesStay(t *testing.T) { testseed.Check(t, imagesStay) }

func imagesStay(t *rapid.T) {
	small := New(nil).bounds
	small.budgets, small.sessions = 3, 5
	w := newWorld(small)
	var taken []exposure
	for range rapid.IntRange(10, 40).Draw(t, "entries") {
		w.step(t, w.entry(t))
		taken = append(taken, expose(t, w.r.a))
		if rapid.Bool().Draw(t, "one is written") {
			taken[rapid.IntRange(0, len(taken)-1).Draw(t, "which")].check(t)
		}
		if len(taken) > 1 && rapid.Bool().Draw(t, "one is abandoned") {
			taken = slices.Delete(taken, 0, 1)
		}
	}
	for _, x := range taken {
		x.check(t)
	}
}

// stepWriter applies entries between the writes of a snapshot.
type stepWriter struct {
	bytes.Buffer
	r    *rand.Rand
	left int
	step func()
}

func (w *stepWriter) Write(p []byte) (int, error) {
	for part := p; len(part) > 0; {
		n := min(len(part), w.left)
		w.Buffer.Write(part[:n])
		part, w.left = part[n:], w.left-n
		if w.left == 0 {
			w.left = 1 + w.r.IntN(2000)
			w.step()
		}
	}
	return len(p), nil
}

// TestImageIsWrittenInSteps writes snapshots of each kind of limit, with some hundred accounts and
// a thousand sessions, while entries change, add and remove both in every window.
func TestImageIsWrittenInSteps(t *testing.T) { forBothLedgers(t, testImageIsWrittenInSteps) }

func testImageIsWrittenInSteps(t *testing.T, v Version) {
	tier.Long(t)
	for _, limit := range scaleKinds {
		for _, sharing := range []*budget.Sharing{nil, {By: "team"}} {
			if limit.Kind == budget.KindSlots && sharing != nil {
				continue // slots cannot be shared
			}
			limit.Per, limit.Amount = 30*time.Second, 1000
			b := newBustle(t, v, limit, sharing)
			for range 3000 { // long enough for sessions to expire
				b.step()
			}
			for range sample(8) {
				x := expose(t, b.s)
				for range b.r.IntN(200) {
					b.step()
				}
				w := &stepWriter{r: b.r, left: 1, step: b.step}
				if err := x.image.Write(w); err != nil {
					t.Fatal(err)
				}
				if !bytes.Equal(w.Bytes(), x.want) {
					t.Fatalf("%s: the image of index %d changed while it was written",
						limit.Kind, x.image.Index())
				}
			}
			if err := Check(b.s); err != nil {
				t.Errorf("%s: %v", limit.Kind, err)
			}
			restored(t, b.s, nil)
		}
	}
}

// bustle is a busy state with many keys.
type bustle struct {
	t    testing.TB
	r    *rand.Rand
	s    *State
	live []lease.SessionID
	last map[lease.SessionID]lease.Grant
	// shared is true if sessions also have a team.
	shared bool
}

func newBustle(t testing.TB, v Version, limit budget.Limit, sharing *budget.Sharing) *bustle {
	b := &bustle{t: t, r: rand.New(rand.NewPCG(6, 3)), s: newState(upgradeTo(v)),
		last: map[lease.SessionID]lease.Grant{}, shared: sharing != nil}
	c := put("b", limit)
	c.PutBudget.Budget.Keyed, c.PutBudget.Budget.Sharing = true, sharing
	if got := b.do(c); got[0].Code != CodeDone {
		t.Fatalf("%+v: got %+v", c.PutBudget.Budget, got)
	}
	return b
}

func (b *bustle) do(commands ...Command) []Result {
	return b.s.applyAt(b.s.t.Add(time.Duration(b.r.IntN(int(500*time.Millisecond)))), commands...)
}

// step opens a session, has three sessions ask, returns a lease or closes a session, and sometimes
// overrides a limit.
func (b *bustle) step() {
	key := "tenant-" + string(rune('a'+b.r.IntN(16))) + string(rune('a'+b.r.IntN(16)))
	open := &OpenSession{Budget: "b", Labels: budget.Labels{{Name: "key", Value: key}}}
	if b.shared {
		open.Labels = append(open.Labels,
			budget.Label{Name: "team", Value: string(rune('a' + b.r.IntN(3)))})
	}
	commands := []Command{{OpenSession: open}}
	for range min(3, len(b.live)) {
		id := b.live[b.r.IntN(len(b.live))]
		ss := b.s.sessions[id]
		if ss == nil {
			b.live = slices.DeleteFunc(b.live, func(i lease.SessionID) bool { return i == id })
			continue
		}
		ask := lease.Ask{Want: budget.Credits(1 + b.r.IntN(9)),
			TTL: time.Duration(b.r.IntN(3)) * 10 * time.Second}
		request := &lease.Request{Session: id, Seq: ss.Seq + 1,
			Revision: b.s.budgets["b"].revision, Asks: []lease.Ask{ask}}
		if g, has := b.last[id]; has && b.r.IntN(2) == 0 {
			request.Returns = []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: 1}}
		}
		commands = append(commands, Command{Acquire: request})
		if b.r.IntN(8) == 0 {
			commands = append(commands, Command{Return: &Return{Session: id, Close: true}})
		}
	}
	if b.r.IntN(8) == 0 && b.s.budgets["b"].Limits[0].Kind != budget.KindBucket {
		commands = append(commands, Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key,
			Amount: budget.Credits(1 + b.r.IntN(2000)), For: time.Duration(b.r.IntN(99)) * time.Second}})
	}
	got := b.do(commands...)
	if got[0].Code != CodeDone {
		b.t.Fatalf("got %+v", got[0])
	}
	b.live = append(b.live, got[0].Session)
	for i, r := range got[1:] {
		if c := commands[i+1].Acquire; c != nil && len(r.Grants) > 0 {
			b.last[c.Session] = r.Grants[0]
		}
	}
}

// TestAppendItems: items that are written by hand have the bytes that the library writes.
func TestAppendItems(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 9))
	n := func() int64 { return int64(r.Uint64()>>r.IntN(64)) * int64(r.IntN(3)-1) }
	u := func() uint64 { return r.Uint64() >> r.IntN(64) * uint64(r.IntN(2)) }
	for range sample(20_000) {
		ss := session{ID: lease.SessionID(u()), Budget: "b", Seq: u(),
			Decided: decision{At: budget.Instant(n()), Result: acquireResult{Code: Code(r.IntN(14))}},
			Touched: budget.Instant(n())}
		if r.IntN(2) == 0 {
			ss.Key = string(make([]byte, r.IntN(300)))
		}
		for range r.IntN(40) * r.IntN(2) {
			ss.Asked = append(ss.Asked, limitRecord{Limit: u(), Window: budget.Window(n())})
			ss.Asked[len(ss.Asked)-1].setCarried(carriedCredits{budget.Credits(n()),
				budget.Instant(n()), lease.ID(u()), budget.Instant(n())})
			ss.Leases = append(ss.Leases, ledger.Lease{ID: lease.ID(u()), Limit: u(),
				Window: budget.Window(n()), Amount: budget.Credits(n()), Until: budget.Instant(n()),
				Expires: budget.Instant(n()), Granted: budget.Instant(n()), Unreturned: budget.Credits(n()),
				Hour: usage.Hour(n())})
		}
		switch r.IntN(8) {
		case 0:
			ss.Priority = budget.PriorityHigh
		case 1:
			ss.Labels = budget.Labels{{Name: "n", Value: "v"}}
		case 6:
			ss.Owner, ss.Parent, ss.Serial = "web", lease.SessionID(u()), u()
			ss.Amount = budget.Credits(u())
		case 7:
			ss.Family = &family{Floor: u()}
		}
		if got, err := appendSession(nil, &ss); err != nil || !bytes.Equal(got, encoded(t, &ss)) {
			t.Fatalf("%+v: got % x, %v, want % x", ss, got, err, encoded(t, &ss))
		}
	}
}

// TestAbandonedImage: an image that nobody refers to takes no memory, and later writes copy each
// page once.
func TestAbandonedImage(t *testing.T) {
	s := New(nil)
	s.lru.add(&session{ID: 1})
	ss := s.lru.oldest
	_ = s.Freeze()
	first := s.touch(ss)
	if again := s.touch(first); first == ss || again != first {
		t.Errorf("touched twice after it was frozen: %p, %p, %p, want one copy", ss, first, again)
	}
}

var _ io.Writer = (*stepWriter)(nil)
