package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/tier"
)

// rosterOf parses servers of the form ID@ENDPOINT. A prefix "+" marks a non-voter, and each prefix
// "-" a second of silence.
func rosterOf(expected int, servers string) roster {
	r := roster{expected: expected, silent: map[raft.ServerID]time.Duration{}}
	for text := range strings.FieldsSeq(servers) {
		address := strings.TrimLeft(text, "+-")
		id, _, _ := strings.Cut(address, "@")
		s := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)}
		if text[0] == '+' {
			s.Suffrage = raft.Nonvoter
		}
		if n := strings.Count(text, "-"); n > 0 {
			r.silent[s.ID] = time.Duration(n) * time.Second
		}
		r.servers = append(r.servers, s)
	}
	return r
}

func TestPredecessor(t *testing.T) {
	for _, c := range []struct {
		name     string
		expected int
		servers  string // the last one has caught up
		want     raft.ServerID
	}{
		{"all are up", 3, "a@1 b@2 c@3 +d@4", ""},
		{"same address", 3, "a@1 b@2 -c@3 +d@3", "c"},
		{"new address", 3, "a@1 b@2 -c@3 +d@4", "c"},
		{"no expected size", 0, "a@1 b@2 -c@3 +d@4", "c"},
		{"a dead newcomer does not count", 3, "a@1 b@2 -c@3 +-e@5 +d@4", "c"},
		{"below the expected size", 5, "a@1 b@2 -c@3 +d@4", ""},
		{"scale-up", 3, "a@1 b@2 -c@3 +e@5 +d@4", ""},
		{"second half of a scale-up", 3, "a@1 b@2 -c@3 d@4 +e@5", ""},
		{"four are expected", 4, "a@1 b@2 -c@3 d@4 +e@5", "c"},
		{"same address during a scale-up", 3, "a@1 b@2 -c@3 +e@5 +f@6 +d@3", "c"},
		{"another newcomer has the address", 3, "a@1 b@2 -c@3 +d@3 +e@5", ""},
		{"the longest silence", 5, "a@1 b@2 c@3 -d@4 --e@5 +f@6", "e"},
		{"the address before the silence", 5, "a@1 b@2 c@3 -d@4 --e@5 +f@4", "d"},
	} {
		r := rosterOf(c.expected, c.servers)
		if got, _ := r.predecessor(r.servers[len(r.servers)-1]); got.ID != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got.ID, c.want)
		}
	}
}

// TestLeftover: after a restart that reassigned the addresses, a voter that was slow to start was
// removed because another voter had its address. That shrank a cluster of three to two voters.
func TestLeftover(t *testing.T) {
	for _, c := range []struct {
		expected int
		servers  string
		want     raft.ServerID
	}{
		{3, "a@1 b@2 -c@3 d@3", "c"},
		{1, "a@1 b@2 -c@3 d@3", "c"},
		{3, "a@1 -b@2 -c@3 d@2 e@3", "b"},
		{4, "a@1 b@2 -c@3 e@4 d@3", "c"},
		{3, "a@1 b@2 -c@3 d@4", ""},
		{3, "a@1 b@2 -c@3 +d@3", ""},
		{5, "a@1 b@2 -c@3 d@3", ""},
		{3, "a@1 -c@3 d@3", ""},
		{1, "a@1 -c@3 d@3", ""},
		{0, "a@1 -c@3 d@3", ""},
		{3, "a@1 b@2 -c@3 e@4 d@3", ""},
	} {
		if got, _, _ := rosterOf(c.expected, c.servers).leftover(); got.ID != c.want {
			t.Errorf("%s, %d expected: got %q, want %q", c.servers, c.expected, got.ID, c.want)
		}
	}
}

// startWithDeadFollower starts three voters, and kills a follower.
func startWithDeadFollower(t *testing.T) (c *virtualCluster, dead string) {
	t.Helper()
	c = startFounders(t, 3, NewDirectory(), nil)
	c.voters("n1", "n2", "n3")
	eventually(t, patience, "the latest version", func() bool {
		return c.leader("").rules() == fsm.LatestVersion
	})
	dead = c.followersOf(c.leader(""))[0]
	c.kill(dead)
	return c, dead
}

// awaitReplacement waits until the running nodes are the voters. It fails if a node ever has four.
func (c *virtualCluster) awaitReplacement() {
	c.t.Helper()
	eventually(c.t, 2*patience, "the running nodes to be the only members", func() bool {
		done := true
		for _, n := range c.nodes {
			r := roster{servers: n.members.configuration()}
			if r.voters() > 3 {
				c.t.Fatalf("node %s has the members %v", n.ID(), r.servers)
			}
			dead := func(s raft.Server) bool { return c.nodes[string(s.ID)] == nil }
			done = done && r.voters() == 3 && !slices.ContainsFunc(r.servers, dead)
		}
		return done
	})
}

// TestDeadVotersAreReplaced: a successor became a fourth voter beside the dead one, so the next
// restart of any node cost the quorum.
func TestDeadVotersAreReplaced(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c, first := startWithDeadFollower(t)
		traffic := c.offer()
		pass(10 * replaceAfter)
		c.voters("n1", "n2", "n3") // without a successor it stays
		c.join("n4")
		c.awaitReplacement()
		second := c.leader("").ID()
		c.kill(second)
		c.join("n5")
		c.awaitReplacement()

		returned := c.start(first)
		eventually(t, patience, "the removed node to know", returned.members.isRemoved)
		pass(2 * replaceAfter)
		c.kill(first)
		c.awaitReplacement()
		traffic.end()
		var removed []string
		c.leader("").fsm.View(func(s *fsm.State) {
			for _, r := range s.Audit(fsm.AuditQuery{Action: "member.remove"}) {
				if r.Actor.Node != "" {
					removed = append(removed, r.Target)
				}
			}
		})
		if len(removed) != 2 || !slices.Contains(removed, first) || !slices.Contains(removed, second) {
			t.Errorf("the audit history has the removals %v, want %s and %s", removed, first, second)
		}
	})
}

// TestRestartingVoterIsNotReplaced: a newcomer enlarges the cluster if the voter returns in time.
func TestRestartingVoterIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, down := startWithDeadFollower(t)
		c.join("n4")
		pass(replaceAfter / 3)
		c.voters("n1", "n2", "n3")
		c.start(down)
		pass(2 * replaceAfter)
		c.voters("n1", "n2", "n3", "n4")
	})
}

// TestScaleUpKeepsVoterThatIsDown: two newcomers are no successors of one voter.
func TestScaleUpKeepsVoterThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startWithDeadFollower(t)
		pass(2 * replaceAfter)
		c.join("n4")
		pass(replaceAfter / 3)
		c.join("n5")
		pass(4 * replaceAfter)
		c.voters("n1", "n2", "n3", "n4", "n5")
	})
}

// TestReplacementSurvivesLeaderChange restarts the leader before the removal, and between the
// removal and the promotion.
func TestReplacementSurvivesLeaderChange(t *testing.T) {
	for _, removed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, dead := startWithDeadFollower(t)
			c.join("n4")
			pass(replaceAfter / 2)
			leader := c.leader("")
			if removed {
				leader.members.changing <- struct{}{}
				if err := leader.raft.RemoveServer(raft.ServerID(dead), 0, 0).Error(); err != nil {
					t.Fatal(err)
				}
			}
			c.kill(leader.ID())
			c.start(leader.ID())
			c.awaitReplacement()
		})
	}
}
