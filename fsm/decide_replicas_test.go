package fsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// TestRestoredReplicaOfManyKeysAgrees applies direct decisions to a replica that is restored again
// and again, and so has other rows and packs other accounts. It must keep the digest and the hash
// of a replica that has applied the whole log. A frozen image must not see later entries.
func TestRestoredReplicaOfManyKeysAgrees(t *testing.T) {
	tier.Long(t)
	const batches, restoreEvery = 48, 12 // a minute and a half
	for _, kind := range rateKinds {
		live, r := newDirectLoad(kind, 32*loadBatchItems), rand.New(rand.NewPCG(testseed.Get(t), 0))
		live.user = func() int { return r.IntN([]int{3, 300, 1e5, 1e5, 1e5}[r.IntN(5)]) }
		replica, image, imageHash := restored(t, live.State, nil), live.Freeze(), live.Hash()
		for i := 1; i <= batches; i++ {
			e := live.next()
			live.Apply(live.index+1, 1, e)
			if replica.Apply(live.index, 1, e); replica.digest != live.digest {
				t.Fatalf("%s: the digests differ after batch %d", kind, i)
			}
			if i%restoreEvery != 0 {
				continue
			}
			if image.Hash() != imageHash {
				t.Fatalf("%s: a frozen image has changed by batch %d", kind, i)
			}
			data := snapshotOf(t, replica)
			image, imageHash = live.Freeze(), live.Hash()
			hash, violation, err := VerifySnapshot(bytes.NewReader(data))
			if hash != imageHash || violation != nil || err != nil {
				t.Fatalf("%s, batch %d: got hash %s, %v, %v, want %s",
					kind, i, hash, violation, err, imageHash)
			}
			if replica, err = Restore(bytes.NewReader(data), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}
