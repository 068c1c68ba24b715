package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/internal/overview"
)

const (
	// compareInterval is how often a node compares its digest with the other members'.
	compareInterval = 5 * time.Second
	// compareTimeout bounds one member's response.
	compareTimeout = time.Second
	// resignRetry is the pause before a diverged leader tries again to transfer leadership.
	resignRetry = 100 * time.Millisecond
)

// replicaCheck detects replicas that have diverged. Each node asks all other members for their
// running digest at one log index, and judges only itself. The digest covers the results of all
// entries up to that index, so a divergence stays visible however long ago it began, and a
// comparison costs the same for any size of the state.
//
// A member that does not respond, has not reached the index, has forgotten it or runs an earlier
// release abstains. So only two different digests at one index ever raise a condition.
type replicaCheck struct {
	n       *Node
	verdict atomic.Pointer[replicaVerdict] // never nil, and never modified
}

// replicaVerdict is what the comparisons so far have shown.
type replicaVerdict struct {
	// differing are the members whose latest digest differed from this node's, sorted.
	differing []raft.ServerID
	// majority are the voters that share a digest other than this node's, if they are a majority:
	// this node has diverged.
	majority []raft.ServerID
	// since is the index at which a difference was first seen; 0 if there is none.
	since uint64
	// verified is the latest index at which a majority of the voters had this node's digest.
	verified uint64
}

func newReplicaCheck(n *Node) *replicaCheck {
	c := &replicaCheck{n: n}
	c.verdict.Store(&replicaVerdict{})
	return c
}

// fingerprint returns a hash of this node's digest at a log index; empty if it has none. Callers
// need no permission for it, since a cluster without TLS cannot authenticate its members. From two
// consecutive digests themselves, a caller could guess the results of an entry.
func (n *Node) fingerprint(index uint64) string {
	digest, ok := n.fsm.DigestAt(index)
	if !ok {
		return ""
	}
	sum := sha256.Sum256([]byte(digest))
	return hex.EncodeToString(sum[:16])
}

// run compares digests until ctx ends. It compares at the index that this node had applied one
// interval earlier, which members that lag have reached by now.
func (c *replicaCheck) run(ctx context.Context) {
	index := uint64(0)
	every(ctx, compareInterval, func() {
		next := c.n.fsm.RecentIndex(math.MaxUint64)
		if index == 0 {
			index = next
		}
		c.compare(ctx, c.n.fsm.RecentIndex(index))
		index = next
	})
}

// compare asks the members one at a time, which keeps the number of connections bounded.
func (c *replicaCheck) compare(ctx context.Context, index uint64) {
	self := raft.ServerID(c.n.id)
	digests := map[raft.ServerID]string{self: c.n.fingerprint(index)}
	if digests[self] == "" || c.n.members.isRemoved() {
		return
	}
	servers := c.n.members.configuration()
	for _, s := range servers {
		api := c.n.members.apiOf(string(s.ID))
		if s.ID == self || api == "" {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, compareTimeout)
		digest, err := c.n.server.ReadFingerprint(ctx, string(s.ID), api, index)
		cancel()
		if err == nil && digest != "" {
			digests[s.ID] = digest
		}
	}
	next := c.verdict.Load().after(index, self, servers, digests)
	c.verdict.Store(&next)
	if c.diverged() {
		c.n.leaderNews.wake()
	}
}

// after returns the verdict after a comparison at index. Digests has those of self and of the
// servers that did not abstain. An abstention never changes the verdict.
func (v replicaVerdict) after(
	index uint64, self raft.ServerID, servers []raft.Server, digests map[raft.ServerID]string,
) replicaVerdict {
	next := replicaVerdict{verified: v.verified}
	votes, voters, abstained := map[string][]raft.ServerID{}, 0, 0
	for _, s := range servers {
		digest, responded := digests[s.ID]
		if responded && digest != digests[self] || !responded && slices.Contains(v.differing, s.ID) {
			next.differing = append(next.differing, s.ID)
		}
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if responded {
			votes[digest] = append(votes[digest], s.ID)
		} else {
			abstained++
		}
	}
	var largest []raft.ServerID
	for group := range maps.Values(votes) {
		if len(group) > len(largest) {
			largest = group
		}
	}
	switch {
	case len(votes[digests[self]]) > voters/2:
		next.verified = index
	case len(largest) > voters/2:
		next.majority = largest
	case len(largest)+abstained > voters/2 && len(next.differing) > 0: // inconclusive
		next.majority = v.majority
	}
	if len(next.differing) > 0 {
		next.since = cmp.Or(v.since, index)
	}
	slices.Sort(next.differing)
	return next
}

// diverged reports whether a majority of the voters shares a digest other than this node's.
func (c *replicaCheck) diverged() bool { return len(c.verdict.Load().majority) > 0 }

func (c *replicaCheck) conditions() []overview.Condition {
	switch v := c.verdict.Load(); {
	case len(v.majority) > 0:
		diverged := overview.NewCondition(overview.ReplicaDiverged,
			fmt.Sprintf("its state has diverged from the majority's (%s) at or before log index %d",
				joinIDs(v.majority), v.since),
			"stop it, keep its data directory, remove it and let it join with an empty one "+
				"(docs/operations/troubleshooting.md)")
		diverged.NotReady = true
		return []overview.Condition{diverged}
	case len(v.differing) > 0:
		return []overview.Condition{overview.NewCondition(overview.DigestMismatch,
			fmt.Sprintf("its state differs from that of %s at or before log index %d",
				joinIDs(v.differing), v.since),
			"replace the node that reports a divergence; if none does, see "+
				"docs/operations/troubleshooting.md")}
	}
	return nil
}

func joinIDs(ids []raft.ServerID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, ", ")
}

// avoidLeadership transfers leadership whenever this node leads with a diverged state, until ctx
// ends. Requests wait meanwhile: see service.Leader. There is always a successor, because the
// quorum that keeps a leader in office overlaps the majority.
func (c *replicaCheck) avoidLeadership(ctx context.Context) {
	for ctx.Err() == nil {
		news := c.n.leaderNews.next()
		var retry <-chan time.Time
		if c.diverged() && c.n.raft.State() == raft.Leader {
			c.resign(ctx)
			retry = time.After(resignRetry)
		}
		select {
		case <-news:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// resign tries once to transfer leadership to a member whose state differs from this node's,
// preferably to one of the majority.
func (c *replicaCheck) resign(ctx context.Context) {
	v := c.verdict.Load()
	for _, candidates := range [][]raft.ServerID{v.majority, v.differing} {
		voters := slices.DeleteFunc(c.n.otherVoters(),
			func(s raft.Server) bool { return !slices.Contains(candidates, s.ID) })
		if to, ok := c.n.awaitSuccessor(ctx, voters); ok {
			err := c.n.members.await(ctx, c.n.leadership.transfers.start(c.n.raft, to))
			c.n.log.Warn("diverged leader transfers leadership", "to", to.ID, "error", err)
			return
		}
	}
}
