package node

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport"
)

// queued puts n calls of so many commands each into a caller's line.
func queued(q *queue, caller string, n, commands int) {
	for range n {
		var all []*proposal
		for some := range slices.Chunk(make([]fsm.Command, commands), piece) {
			all = append(all, &proposal{cmds: some, weight: len(some)})
		}
		q.add(transport.Caller{Name: caller}, all...)
	}
}

// pieces are the proposals of a full batch.
const pieces = transport.MaxBatch / piece

// TestEntriesTakeTurns: a caller with full batches once filled entry after entry, and others waited
// until all of it was done. Later they still waited for a full batch in each entry, which took
// several times as long as their own. Now each entry has what the others have to say, and only a
// piece of a batch of that caller while others are there.
func TestEntriesTakeTurns(t *testing.T) {
	q := newQueue()
	queued(q, "heavy", 20, transport.MaxBatch)
	if got := len(q.take(false)); got != maxBatch/piece {
		t.Errorf("a caller that is alone has %d pieces in an entry, want a full one", got)
	}
	queued(q, "light", 30, 1)
	for i, want := range []int{31, 1, 1} {
		if got := len(q.take(false)); got != want {
			t.Errorf("entry %d has %d proposals, want %d", i, got, want)
		}
	}
	full := false
	for range crowdedFor {
		queued(q, "heavy", 1, transport.MaxBatch)
		full = full || len(q.take(false)) == maxBatch/piece
	}
	if !full {
		t.Error("a caller that is alone again has no entry for itself")
	}
	for range 20 {
		q.take(false)
	}
	if len(q.lines)+len(q.next) > 0 {
		t.Errorf("%d lines are left of an empty queue", len(q.lines))
	}
}

// TestABatchNowAndThenGoesWhole: as of a program whose limiters all ask when a window begins.
func TestABatchNowAndThenGoesWhole(t *testing.T) {
	q := newQueue()
	for _, want := range []int{pieces, pieces, 1, 1} {
		queued(q, "heavy", 1, transport.MaxBatch)
		queued(q, "light", 1, 1)
		if got := len(q.take(false)); got != want+1 {
			t.Errorf("an entry has %d pieces of it, want %d", got-1, want)
		}
	}
	for len(q.lines) > 0 {
		q.take(false)
	}
	for range maxAllowance / regained {
		queued(q, "light", 1, 1)
		queued(q, "other", 1, 1)
		q.take(false)
	}
	queued(q, "heavy", 1, transport.MaxBatch)
	queued(q, "light", 1, 1)
	if got := len(q.take(false)); got != pieces+1 {
		t.Errorf("an entry has %d pieces of it after a while, want %d", got-1, pieces)
	}
}

// TestLittleToSayFollowsAtOnce: a call that came while an entry was on its way once waited for that
// one and for its own, which took twice as long as in peace.
func TestLittleToSayFollowsAtOnce(t *testing.T) {
	q := newQueue()
	follows := func() bool {
		select {
		case <-q.follows:
			return true
		default:
			return false
		}
	}
	queued(q, "heavy", 4, transport.MaxBatch)
	if q.take(false); follows() {
		t.Error("an entry follows though nobody else has come")
	}
	queued(q, "heavy", 1, 1)
	if follows() {
		t.Error("an entry follows for a caller that the one before is for")
	}
	for _, want := range []int{1, 2} { // the caller with much to say misses one entry, not two
		queued(q, "light", 1, 1)
		if want == 1 && !follows() {
			t.Error("no entry follows for a caller with little to say")
		}
		if got := len(q.take(true)); got != want {
			t.Errorf("an entry that follows has %d proposals, want %d", got, want)
		}
	}
	for i := range few + 1 {
		queued(q, string(rune('a'+i)), 1, 1)
	}
	q.take(false)
	if queued(q, "light", 1, 1); follows() {
		t.Error("an entry follows one of many callers")
	}
}

// TestLargeCommandUsesSeveralTurns: a full batch of direct decisions weighs four pieces, so it
// shares every fourth entry with a light caller. It does not wait when it is alone.
func TestLargeCommandUsesSeveralTurns(t *testing.T) {
	q := newQueue()
	for range 50 {
		q.add(transport.Caller{Name: "heavy"}, &proposal{cmds: make([]fsm.Command, 1), weight: 4 * piece})
	}
	q.take(false)
	for i, want := range []int{2, 1, 1, 1, 2, 1} {
		queued(q, "light", 1, 1)
		if got := len(q.take(false)); got != want {
			t.Errorf("entry %d has %d proposals, want %d", i, got, want)
		}
	}
	if got := len(q.take(false)); got != 1 {
		t.Errorf("without the light caller, an entry has %d proposals, want 1", got)
	}
}

func TestCallerWithASharedAllowanceIsServed(t *testing.T) {
	heavy, other := transport.Caller{Name: "heavy"}, transport.Caller{Name: "0"}
	for i := 1; other.Number()%allowances != heavy.Number()%allowances; i++ {
		other.Name = strconv.Itoa(i)
	}
	q := newQueue()
	queued(q, heavy.Name, 20, transport.MaxBatch)
	q.take(false)
	queued(q, other.Name, 1, 1)
	queued(q, "light", 1, 1)
	if got := len(q.take(false)); got != 3 {
		t.Errorf("the entry has %d proposals, want one of each of 3 callers", got)
	}
}

// TestBacklogLeavesAnEntryForLightCallers: a backlog is pipelined unless that would take the second
// entry in flight from a light caller.
func TestBacklogLeavesAnEntryForLightCallers(t *testing.T) {
	for lightCallers, want := range map[int]bool{0: true, 1: false, few: true} {
		synctest.Test(t, func(t *testing.T) {
			c := &committer{queue: newQueue(), committed: make(chan struct{}, 1)}
			queued(c.queue, "heavy", 20, transport.MaxBatch)
			for i := range lightCallers {
				queued(c.queue, string(rune('a'+i)), 1, 1)
			}
			c.queue.take(false)
			c.queued.Store(fullEnough)
			tell(c.committed)
			answered, settled := make(chan struct{}), make(chan bool, 1)
			go func() { settled <- c.settle(answered) }()
			synctest.Wait()
			if got := len(settled) > 0; got != want {
				t.Errorf("%d light callers: pipelined is %t, want %t", lightCallers, got, want)
			}
			close(answered)
		})
	}
}

// TestBusyCallersShareAnEntry: two programs with much to say once got but a piece of an entry each,
// as if they had to make room for others, and a quarter of what one alone got.
func TestBusyCallersShareAnEntry(t *testing.T) {
	q := newQueue()
	for range crowdedFor + 2 {
		queued(q, "a", 1, transport.MaxBatch)
		queued(q, "b", 1, transport.MaxBatch)
		q.take(false)
	}
	queued(q, "a", 1, transport.MaxBatch)
	queued(q, "b", 1, transport.MaxBatch)
	if got := len(q.take(false)); got != maxBatch/piece {
		t.Errorf("an entry has %d pieces of two busy callers, want a full one", got)
	}
}

// TestManyCallersFillAnEntry: each has its turn, the next ones in the next entry.
func TestManyCallersFillAnEntry(t *testing.T) {
	q := newQueue()
	for i := range 20 {
		queued(q, string(rune('a'+i)), 2, transport.MaxBatch)
	}
	served := map[*proposal]bool{}
	for _, want := range []int{7, 7, 7, 7, 7, 5} {
		batch := q.take(false)
		if len(batch) != want*pieces {
			t.Fatalf("an entry has %d pieces, want those of %d batches", len(batch), want)
		}
		for _, p := range batch {
			served[p] = true
		}
	}
	if len(served) != 40*pieces || len(q.lines) > 0 {
		t.Errorf("%d of %d were served", len(served), 40*pieces)
	}
}

// A client that opened sessions in a loop doubled the latency of other clients.
func TestNewSessionsComeInSmallPieces(t *testing.T) {
	opens := slices.Repeat([]fsm.Command{{OpenSession: &fsm.OpenSession{}}}, transport.MaxBatch)
	p := newCommitter(nil, recorder{}).proposal(t.Context(), opens)
	if want := piece / openSessionWeight; len(p.cmds) != want || p.size != want || p.weight != piece {
		t.Errorf("got %d commands of size %d and weight %d, want %d, %d and %d",
			len(p.cmds), p.size, p.weight, want, want, piece)
	}
}
