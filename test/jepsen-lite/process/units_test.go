//go:build linux

package process

import (
	"io"
	"maps"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leased-io/leased/client/admin"
)

// TestSkew: a skewed clock and its inverse agree, at both ends of the bound and beyond.
func TestSkew(t *testing.T) {
	for _, ppm := range []int64{-200_000, -DriftPPM, -1, 0, 1, DriftPPM, 200_000} {
		for _, elapsed := range []int64{0, 1, 999_999, 1_000_000, 1_000_001, 123_456_789_123} {
			shown := Skew(elapsed, ppm)
			if got := Unskew(shown, ppm); got > elapsed || Skew(got, ppm) != shown {
				t.Errorf("Unskew(Skew(%d, %d) = %d) = %d, which shows %d", elapsed, ppm, shown,
					got, Skew(got, ppm))
			}
			want := float64(elapsed) * (1 + float64(ppm)/1e6)
			if math.Abs(float64(shown)-want) > 2 {
				t.Errorf("Skew(%d, %d) = %d, want %f", elapsed, ppm, shown, want)
			}
		}
	}
}

// TestFailovers: the gap of a kill is from the last grant before it to the first one of an epoch
// that was opened after it, and the percentiles are of the nearest rank.
func TestFailovers(t *testing.T) {
	const s = time.Second
	gaps := []gap{
		{from: 1 * s, open: 2 * s, to: 3 * s},
		// A grant of before the kill at 10 s is told by the next leader alone, at 12 s.
		{from: 12 * s, open: 12 * s, to: 13 * s, admitted: 7},
		{from: 19 * s, open: 20*s + s/2, to: 21 * s},
	}
	f := failoversOf(gaps, []time.Duration{10 * s, 20 * s, 30 * s})
	if want := []time.Duration{3 * s, 2 * s}; !slices.Equal(f.lengths, want) {
		t.Errorf("gaps of %s, want %s", f.lengths, want)
	}
	if want := []time.Duration{2 * s, s / 2}; !slices.Equal(f.epochs, want) || f.admitting != 1 {
		t.Errorf("epochs after %s, %d admitting; want %s and 1", f.epochs, f.admitting, want)
	}
	for _, test := range []struct {
		percent int
		want    time.Duration
	}{{50, 2 * s}, {99, 3 * s}, {100, 3 * s}} {
		if got := rank(f.lengths, test.percent); got != test.want {
			t.Errorf("rank %d: %s, want %s", test.percent, got, test.want)
		}
	}
}

// TestWire: packets pass from host to host, and one direction is cut without the other.
func TestWire(t *testing.T) {
	w := newWire(1)
	defer w.close()
	a, b := address(1), address(2)
	fromA, toB := pipe(t, w, a), pipe(t, w, b)
	packet := func(from, to netip.Addr, last byte) []byte {
		p := make([]byte, 21)
		p[0] = 4 << 4
		copy(p[12:], from.AsSlice())
		copy(p[16:], to.AsSlice())
		p[20] = last
		return p
	}
	got := func(end *os.File) byte {
		buffer := make([]byte, mtu)
		if err := end.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		n, err := end.Read(buffer)
		if err != nil {
			t.Fatal(err)
		}
		return buffer[n-1]
	}
	send := func(end *os.File, p []byte) {
		if _, err := end.Write(p); err != nil {
			t.Fatal(err)
		}
	}
	send(fromA, packet(a, b, 1))
	if n := got(toB); n != 1 {
		t.Errorf("packet %d came, want 1", n)
	}
	w.change([]netip.Addr{a}, []netip.Addr{b}, drop)
	w.carry(route{a, b}, packet(a, b, 2))
	if n := w.dropped.Load(); n != 1 {
		t.Errorf("%d packets dropped, want 1", n)
	}
	send(toB, packet(b, a, 3))
	if n := got(fromA); n != 3 {
		t.Errorf("packet %d came the other way, want 3", n)
	}
	w.heal()
	w.change([]netip.Addr{a}, []netip.Addr{b}, func(l *link) { l.delay, l.copyPermille = 1, 1000 })
	w.carry(route{a, b}, packet(a, b, 4))
	if n, m := got(toB), got(toB); n != 4 || m != 4 {
		t.Errorf("packets %d and %d came, want 4 twice", n, m)
	}
	if _, ok := destination([]byte("not a packet of IPv4, but long")); ok {
		t.Error("what is no packet has a destination")
	}
}

// TestMinority: no fault takes more than a minority of the nodes, unless it may.
func TestMinority(t *testing.T) {
	s := &stage{}
	for range 5 {
		s.nodes = append(s.nodes, &member{voter: true, proc: &proc{done: make(chan struct{})}})
	}
	s.nodes[0].impaired, s.nodes[1].impaired = 1, 0
	if !s.mayHurt(s.nodes[1]) {
		t.Error("the second of five may not be hurt")
	}
	if s.mayHurt(s.nodes[0]) || s.mayHurt(nil) {
		t.Error("who is hurt may be hurt again, or nobody")
	}
	s.nodes[1].impaired = 1
	if s.mayHurt(s.nodes[2]) {
		t.Error("the third of five may be hurt")
	}
	s.nodes[1].impaired, s.nodes[3].voter, s.nodes[4].voter = 0, false, false
	if s.mayHurt(s.nodes[2]) {
		t.Error("the second of three that vote may be hurt")
	}
	s.o.MajorityLoss = true
	if !s.mayHurt(s.nodes[2]) {
		t.Error("the third of five may not be hurt though it was asked for")
	}
}

// TestOptionsAreChecked: what a campaign cannot play is refused by name.
func TestOptionsAreChecked(t *testing.T) {
	good := Draw(1, time.Second)
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for want, spoil := range map[string]func(*Options){
		"4 nodes":    func(o *Options) { o.Nodes = 4 },
		"0 fleet":    func(o *Options) { o.Fleets = 0 },
		"workload":   func(o *Options) { o.Workload = "none" },
		"plant":      func(o *Options) { o.Plant = "none" },
		"fault":      func(o *Options) { o.Only = []string{"none"} },
		"in rounds":  func(o *Options) { o.Round = 0 },
		"17 fleet":   func(o *Options) { o.Fleets = maxFleets + 1 },
		"want more ": func(o *Options) { o.Pause = 0 },
	} {
		o := good
		spoil(&o)
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want one that says %q", err, want)
		}
	}
}

// stageOf returns a stage that judges only.
func stageOf(o Options) *stage { return &stage{o: o, log: io.Discard, out: newOutcome(o)} }

// failed are the names of the judges that found something.
func failed(s *stage) string {
	return strings.Join(slices.Sorted(maps.Keys(s.out.failures)), ", ")
}

// TestLedgers: what a process counted must be in its trace, all of it if it ended in order, and
// what it had counted a second before its death.
func TestLedgers(t *testing.T) {
	const second = int64(time.Second)
	for _, test := range []struct {
		name   string
		lines  []FleetLine
		traced int64
		want   string
	}{
		{"in order", []FleetLine{{Op: ToldEnd, Admitted: 5}}, 5, ""},
		{"one too few", []FleetLine{{Op: ToldEnd, Admitted: 5}}, 4, judgeLedger},
		{"one too many", []FleetLine{{Op: ToldEnd, Admitted: 5}}, 6, judgeLedger},
		{"killed", []FleetLine{{Op: ToldTick, At: second, Admitted: 3},
			{Op: ToldTick, At: 2 * second, Admitted: 5}}, 3, ""},
		{"killed, and old ones are lost", []FleetLine{{Op: ToldTick, At: second, Admitted: 3},
			{Op: ToldTick, At: 2 * second, Admitted: 5}}, 2, judgeLedger},
		{"killed early", []FleetLine{{Op: ToldTick, At: second, Admitted: 3}}, 0, ""},
	} {
		s, l := stageOf(Options{}), &ledger{Recorder: "f"}
		for _, line := range test.lines {
			l.take(line)
		}
		end := &ledger{Recorder: "last", Final: true}
		s.fleets = []*fleetProc{{ledgers: []*ledger{l, end}}}
		s.checkLedgers(map[string]int64{"f": test.traced})
		if got := failed(s); got != test.want {
			t.Errorf("%s: judges %q, want %q", test.name, got, test.want)
		}
	}
	s := stageOf(Options{})
	s.fleets = []*fleetProc{{ledgers: []*ledger{{}}, errs: []string{"odd"}}}
	s.checkLedgers(nil)
	if got, want := failed(s), judgeLedger+", "+judgeProcesses; got != want {
		t.Errorf("a process that complains and never ends: judges %q, want %q", got, want)
	}
}

// TestFailoverTargets: slow failovers, failovers that never came, and limiters that admitted
// nothing meanwhile are each a failure.
func TestFailoverTargets(t *testing.T) {
	campaign := func(n int, length time.Duration, admitted int64) string {
		s := stageOf(Options{Kills: n})
		var gaps []gap
		for i := range n {
			kill := time.Duration(i) * 100 * time.Second
			s.out.kills = append(s.out.kills, s.out.zero+int64(kill))
			if length > 0 {
				gaps = append(gaps, gap{kill, kill + length/2, kill + length, admitted})
			}
		}
		s.checkFailovers(gaps)
		return failed(s)
	}
	if got := campaign(enoughKills, time.Second/2, 1); got != "" {
		t.Errorf("quick failovers: judges %q", got)
	}
	for name, got := range map[string]string{
		"slow":  campaign(enoughKills, 3*time.Second, 1),
		"never": campaign(enoughKills, 0, 1),
		"still": campaign(enoughKills, time.Second/2, 0),
	} {
		if got != judgeFailover {
			t.Errorf("%s failovers: judges %q, want %q", name, got, judgeFailover)
		}
	}
}

// TestAgree: replicas agree if they follow one leader and are at the same digest.
func TestAgree(t *testing.T) {
	s := stageOf(Options{})
	for _, state := range []string{"leader", "follower"} {
		s.nodes = append(s.nodes, &member{id: state, seen: time.Now(), status: admin.NodeStatus{
			State: state, Leader: "leader", Term: 1, AppliedIndex: 7, Digest: "d"}})
	}
	if ok, why := s.agree(); !ok {
		t.Fatalf("no: %s", why)
	}
	other := &s.nodes[1].status
	for name, spoil := range map[string]func(){
		"digest": func() { other.Digest = "e" },
		"index":  func() { other.AppliedIndex = 6 },
		"term":   func() { other.Term = 2 },
		"leader": func() { other.Leader = "follower" },
		"none":   func() { other.Leader = "" },
		"silent": func() { s.nodes[1].forget() },
	} {
		before := *other
		spoil()
		if ok, why := s.agree(); ok || why == "" {
			t.Errorf("%s: they agree, %q", name, why)
		}
		*other, s.nodes[1].seen = before, time.Now()
	}
}

// pipe connects address to the wire, and returns what is a host's interface elsewhere.
func pipe(t *testing.T, w *wire, address netip.Addr) *os.File {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	w.connect(address, os.NewFile(uintptr(fds[0]), "wire"))
	end := os.NewFile(uintptr(fds[1]), "host")
	t.Cleanup(func() { _ = end.Close() })
	return end
}
