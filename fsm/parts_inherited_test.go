package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestAClosedBucketWithPartsIsRetriedWhenItOpens: in its last closed window, a bucket told callers
// to wait for the expiry of inherited parts, although their holder may release them at any time.
func TestAClosedBucketWithPartsIsRetriedWhenItOpens(t *testing.T) {
	open, slow := sessionOn("b", ""), perSecond(budget.KindBucket, 2)
	slow.Burst = 40
	restore := Command{TakeOver: &TakeOver{Backup: strings.Repeat("ab", BackupIDLen/2)}}
	w := partsWorld{newUsageWorld(t, restore, putRegional(perSecond(budget.KindSliding, 100)))}
	s := w.do(open)
	w.pass(5 * time.Second)
	w.send(s.Session, &lease.Request{Parts: []lease.PartsAsk{{Limit: s.Lives[0], Want: 50}}})
	w.do(putRegional(slow))
	for range 60 {
		w.pass(time.Second)
		res := w.send(s.Session, &lease.Request{Asks: []lease.Ask{{Need: 1, Want: 1, TTL: time.Second}}})
		if res.Code != CodeDenied || res.Denial.RetryAfter > time.Minute {
			t.Fatalf("at %v: got %v %+v, want a short denial", time.Duration(w.now), res.Code, res.Denial)
		}
	}
}

// TestInheritedPartsKeepABucketFromFilling: a bucket without an account forgot its earlier burst
// after one fill time, and so gained tokens although inherited parts took all of its refill.
func TestInheritedPartsKeepABucketFromFilling(t *testing.T) {
	w := partsWorld{&usageWorld{replicas: openReplicas(t), t: t}}
	w.mustApply(t, 0, upgradeTo(version8), // a larger burst adds no tokens
		putRegional(perSecond(budget.KindSliding, 100)), sessionOn("b", ""))
	w.ask(1, 0, 50, 50)
	bucket := perSecond(budget.KindBucket, 40)
	for _, bucket.Burst = range []budget.Credits{60, 100} {
		w.do(putRegional(bucket))
		w.pass(time.Minute)
		w.wantLeft(10)
	}
	w.pass(partsTTL)
	w.wantLeft(100)
}
