package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
)

// detection bounds the time until every node has compared the latest index.
const detection = 3 * compareInterval

// diverge restarts a node after altering its copy of the log: the last Acquire asks for amount.
func (c *virtualCluster) diverge(id string, amount budget.Credits) *Node {
	c.t.Helper()
	passTime(time.Second) // the node receives the whole log
	c.kill(id)
	logs := c.disks[id].Logs
	for index := lastCommandOf(logs); ; index-- {
		var log raft.Log
		if err := logs.GetLog(index, &log); err != nil {
			c.t.Fatal(err)
		}
		entry, err := fsm.DecodeEntry(log.Data)
		if err != nil || len(entry.Commands) == 0 || entry.Commands[0].Acquire == nil {
			continue
		}
		ask := &entry.Commands[0].Acquire.Asks[0]
		ask.Need, ask.Want = amount, amount
		if log.Data, err = fsm.EncodeEntry(entry); err != nil {
			c.t.Fatal(err)
		}
		// The in-memory store takes the entry that was stored last for the end of the log.
		var last raft.Log
		end, _ := logs.LastIndex()
		if err := logs.GetLog(end, &last); err != nil {
			c.t.Fatal(err)
		}
		rewritten := []*raft.Log{&log}
		if end != index {
			rewritten = append(rewritten, &last)
		}
		if err := logs.StoreLogs(rewritten); err != nil {
			c.t.Fatal(err)
		}
		return c.start(id)
	}
}

// makeLeader transfers leadership to a node, and returns when Raft has elected it.
func (c *virtualCluster) makeLeader(n *Node) {
	c.t.Helper()
	eventually(c.t, compareInterval, "the node to replay its log", n.hasReplayed)
	from := c.leader(n.ID())
	to, _ := serverOf(from.members.configuration(), raft.ServerID(n.id))
	if err := from.leadership.transfers.start(from.raft, to).Error(); err != nil {
		c.t.Fatal(err)
	}
}

// TestDivergedFollower: replicas could differ for ever without any sign of it. In an idle cluster,
// the minority alone goes out of service, and replacing it ends all conditions.
func TestDivergedFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startFounders(t, 3, NewDirectory(), nil)
		leader := c.leader("")
		propose(t, leader, openHolder(t, leader, 100).ask(10))
		ids := c.followersOf(leader)
		bad, good := c.diverge(ids[0], 11), c.nodes[ids[1]]
		passTime(detection)
		wantHealth(t, bad, false, overview.ReplicaDiverged)
		wantHealth(t, good, true, overview.DigestMismatch)
		wantHealth(t, leader, true, overview.DigestMismatch)
		wantServing(t, c, bad.ID(), false)
		wantServing(t, c, good.ID(), true)

		c.kill(good.ID()) // without it, the comparison is inconclusive
		passTime(detection)
		wantHealth(t, bad, false, overview.ReplicaDiverged)
		wantHealth(t, c.leader(""), true, overview.DigestMismatch)
		c.start(good.ID())
		passTime(detection)

		// The recovery of docs/operations/troubleshooting.md.
		c.kill(bad.ID())
		if _, err := (service{c.leader("")}).RemoveMember(t.Context(), bad.ID()); err != nil {
			t.Fatal(err)
		}
		c.first = 0
		c.add(bad.ID())
		c.start(bad.ID())
		passTime(2 * detection)
		for id, n := range c.nodes {
			wantHealth(t, n, true)
			wantServing(t, c, id, true)
		}
	})
}

// TestDivergedLeader: a leader in the minority gives up leadership, also when it is elected again,
// and decides nothing in between.
func TestDivergedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		first := c.leader("")
		h := openHolder(t, first, 100)
		propose(t, first, h.ask(10))
		bad := c.diverge(c.followersOf(first)[0], 1)
		c.makeLeader(bad)
		eventually(t, time.Second, "the diverged node to lead", bad.IsLeader)
		term := bad.raft.CurrentTerm()
		eventually(t, detection, "another leader", func() bool {
			if bad.replicas.diverged() && (service{bad}).Leader().Self {
				t.Fatal("the diverged node accepts requests")
			}
			id, _ := bad.Leader()
			return bad.raft.CurrentTerm() > term && id != "" && id != bad.ID()
		})
		if got := used(t, c.leader(bad.ID())); got != 10 {
			t.Errorf("used: got %d, want 10", got)
		}
		wantHealth(t, bad, false, overview.ReplicaDiverged)
		c.makeLeader(bad)
		passTime(time.Second)
		if bad.raft.State() == raft.Leader {
			t.Fatal("the diverged node still leads a second after its election")
		}
		passTime(detection)
		for _, id := range c.followersOf(bad) {
			wantHealth(t, c.nodes[id], true, overview.DigestMismatch)
		}
	})
}

// TestNoDigestHasAMajority: all nodes report the mismatch, and all stay in service.
func TestNoDigestHasAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		leader := c.leader("")
		h := openHolder(t, leader, 100)
		propose(t, leader, h.ask(10))
		for i, id := range c.followersOf(leader) {
			c.diverge(id, budget.Credits(11+i))
		}
		passTime(detection)
		for _, n := range c.nodes {
			wantHealth(t, n, true, overview.DigestMismatch)
		}
		leader = c.leader("")
		if !(service{leader}).Leader().Self {
			t.Error("the leader accepts no requests")
		}
		if got := propose(t, leader, h.ask(1)); got.Code != fsm.CodeDone {
			t.Errorf("got %+v", got)
		}
	})
}

// TestDigestsRaiseNoFalseAlarm: under load, a follower lags, installs a snapshot and restarts from
// it, and the leader changes. No node ever has a condition, and all verify the last index.
func TestDigestsRaiseNoFalseAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, func(cfg *Config) {
			cfg.SnapshotThreshold, cfg.TrailingLogs = 8, MinTrailingLogs
			cfg.SnapshotInterval = time.Second
		})
		h := openHolder(t, c.leader(""), 10_000)
		load := func() {
			for range 150 {
				propose(t, c.leader(""), h.ask(1))
				passTime(detection / 150)
				for _, n := range c.nodes {
					if all := n.conditions(); len(all) > 0 {
						t.Fatalf("%s: %v", n.ID(), all)
					}
				}
			}
		}
		verified := func() {
			want := c.leader("").Status().Applied // idle entries follow
			passTime(detection)
			for _, n := range c.nodes {
				wantHealth(t, n, true)
				if got := n.look().Verified; got < want {
					t.Errorf("%s has verified index %d, want %d", n.ID(), got, want)
				}
			}
		}
		away := c.followersOf(c.leader(""))[0]
		c.cut(away)
		load()
		missed := c.nodes[away].Status().Applied
		c.heal(away)
		verified()
		if _, replayed := c.nodes[away].fsm.DigestAt(missed); replayed {
			t.Error("the follower caught up without a snapshot")
		}
		for _, id := range []string{away, c.leader("").ID()} {
			c.kill(id)
			c.start(id)
			verified()
			load()
		}
	})
}

// TestReplicaVerdict has one digest per server, of which the first is this node: "-" abstains, and
// a capital letter is the same digest of a server without a vote.
func TestReplicaVerdict(t *testing.T) {
	for _, tc := range []struct{ rounds, want string }{
		{"a", "verified"},
		{"a--", ""},
		{"aa-", "verified"},
		{"ab", "mismatch"},
		{"ab-", "mismatch"},
		{"abc", "mismatch"},
		{"aab", "verified mismatch"},
		{"abb", "diverged mismatch"},
		{"abB", "mismatch"},
		{"Abb-", "diverged mismatch"},
		{"aabb", "mismatch"},
		{"abb--", "mismatch"},
		{"aabbb", "diverged mismatch"},
		{"abb a--", "diverged mismatch"},
		{"abb ab-", "diverged mismatch"},
		{"abb abc", "mismatch"},
		{"abb aaa", "verified"},
		{"abb aa-", "verified mismatch"},
		{"aab aa", "verified"},
		{"abb a", "verified"},
	} {
		var v replicaVerdict
		for round, letters := range strings.Fields(tc.rounds) {
			var servers []raft.Server
			digests := map[raft.ServerID]string{}
			for i, letter := range strings.Split(letters, "") {
				s := raft.Server{ID: raft.ServerID(fmt.Sprint(i))}
				if letter != strings.ToLower(letter) {
					s.Suffrage = raft.Nonvoter
				}
				if servers = append(servers, s); letter != "-" {
					digests[s.ID] = strings.ToLower(letter)
				}
			}
			v = v.after(uint64(round+1), "0", servers, digests)
		}
		var got []string
		for _, is := range []struct {
			word string
			set  bool
		}{{"verified", v.verified > 0}, {"diverged", len(v.majority) > 0},
			{"mismatch", len(v.differing) > 0}} {
			if is.set {
				got = append(got, is.word)
			}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %q, want %q", tc.rounds, got, tc.want)
		}
	}
}
