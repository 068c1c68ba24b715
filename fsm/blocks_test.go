package fsm

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// blockedInParent returns a state of version 9 in which the key "k" is blocked in the parent of the
// budget "b". The parent limits another metric.
func blockedInParent() *State {
	other := hourly(5)
	other.Metric = "other"
	return newState(upgradeTo(version9), keyed(put("p", other)),
		under("p", keyed(put("b", hourly(10)))), blockKeys("p", true, "k"))
}

// Before version 10, a key passed its block in a parent with a cost of other metrics.
func TestBlockInAParentDeniesACostOfTheChild(t *testing.T) {
	for version, denies := range map[Version]bool{version9: false, version10: true} {
		s := blockedInParent()
		opened := s.applyAt(0, upgradeTo(version), parentOn("b"))[1]
		s = restored(t, s, nil)
		for i, key := range []string{"k", "open"} {
			want := denies && key == "k"
			b := &direct.Batch{Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}},
				Serial: uint64(i + 1), TTL: time.Second,
				Items: direct.AppendItem(nil, direct.Part{Key: key, Cost: []budget.Credits{1, 0}})}
			if a := s.decideAt(t, 0, b)[0]; (a.Verdict == direct.Denied) != want || want && a.Limit != 1 {
				t.Errorf("version %d, decision for %s: got %+v, want a denial: %t", version, key, a, want)
			}
			c := reserveOf(byte(i+1), "b", 1)
			c.Reserve.Whom.Key = key
			if got := s.applyAt(0, c)[0]; (got.Code == CodeDenied) != want {
				t.Errorf("version %d, reservation for %s: got %s", version, key, show(got))
			}
		}
	}
}

func TestUpgradeToVersion10TellsSessionsOfABlockInAParent(t *testing.T) {
	s := blockedInParent()
	opened := s.applyAt(0, sessionOn("b", "k"))[0]
	got := s.applyAt(0, upgradeTo(version10), ask(opened.Session, 1, opened.Revision, 1))[1]
	if opened.Limits[1].KeyBlocked || got.Code != CodeChanged || !got.Limits[1].KeyBlocked {
		t.Errorf("got %s, and then %s, want the key's block only then", show(opened), show(got))
	}
}

// Snapshots omitted Limit.KeyBlocked, so only a restored replica found the session outdated.
func TestRestoredReplicaKnowsWhichBlocksASessionWasTold(t *testing.T) {
	s := newState(upgradeTo(version10), keyed(put("b", hourly(10))))
	opened := s.applyAt(0, sessionOn("b", "k"))[0]
	told := s.applyAt(0, blockKeys("b", true, "k"), ask(opened.Session, 1, opened.Revision, 1))[1]
	for i := range maxKeyChanges + 1 {
		s.applyAt(0, blockKeys("b", true, strconv.Itoa(i)))
	}
	for _, replica := range []*State{restored(t, s, nil), s} {
		got := replica.applyAt(0, ask(opened.Session, 1, opened.Revision, 1),
			ask(opened.Session, 2, told.Revision, 1))
		if !got[0].Limits[0].KeyBlocked || got[1].Code != CodeDenied {
			t.Errorf("got %s for a retry, and then %s, want the block", show(got[0]), show(got[1]))
		}
	}
}
