package node

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// forgetful is a raft network that loses the answer to the first entries that follow a snapshot,
// and counts the snapshots installed. It has no pipeline.
type forgetful struct {
	*raft.InmemTransport
	losses *losses
}

type losses struct {
	mu        sync.Mutex
	to        raft.ServerID
	snapshots int
	lost      bool
}

var errLost = errors.New("answer lost")

func (f *forgetful) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress,
) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (f *forgetful) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	f.losses.mu.Lock()
	enough := f.losses.snapshots > 10 // raft would go on without a pause
	f.losses.mu.Unlock()
	if enough {
		return errLost
	}
	err := f.InmemTransport.InstallSnapshot(id, to, args, resp, data)
	f.losses.mu.Lock()
	defer f.losses.mu.Unlock()
	if err == nil {
		f.losses.snapshots++
	}
	return err
}

func (f *forgetful) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	err := f.InmemTransport.AppendEntries(id, to, args, resp)
	f.losses.mu.Lock()
	defer f.losses.mu.Unlock()
	if id == f.losses.to && f.losses.snapshots > 0 && len(args.Entries) > 0 && !f.losses.lost {
		f.losses.lost = true
		return errLost
	}
	return err
}

// TestLostAnswerAfterSnapshot: a follower that was sent a snapshot over a gap, and then entries
// whose answer was lost, goes on from there. Raft by itself sends the same snapshot for ever.
func TestLostAnswerAfterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &losses{}
		c := startVirtual(t, 3, func(cfg *Config) {
			cfg.SnapshotThreshold, cfg.TrailingLogs = 8, MinTrailingLogs
			cfg.SnapshotInterval = 100 * time.Millisecond
			cfg.RaftTransport = &forgetful{cfg.RaftTransport.(*raft.InmemTransport), l}
		})
		leader := c.leader("")
		h := openHolder(t, leader, 1000)
		away := c.followersOf(leader)[0]
		l.mu.Lock()
		l.to = raft.ServerID(away)
		l.mu.Unlock()
		c.cut(away)
		for range 2 * MinTrailingLogs {
			propose(t, leader, h.ask(1))
		}
		pass(time.Second) // the log is cut
		c.heal(away)
		pass(time.Second) // the snapshot is sent
		for range 3 {
			propose(t, leader, h.ask(1))
		}
		pass(5 * time.Second)
		c.converged()
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.lost || l.snapshots != 1 {
			t.Errorf("an answer was lost: %t; %d snapshots were installed, want 1", l.lost, l.snapshots)
		}
	})
}

// TestStalledSnapshot: a server that is sent the beginning of a snapshot and no more hangs up, and
// answers to others. It would wait for ever, and not even stop.
func TestStalledSnapshot(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.BootstrapExpect, cfg.ListenGossip = 3, "127.0.0.1:0" // it follows, in an empty cluster
	n := startLocal(t, cfg)
	sender := func() raftio.Transport {
		lis, err := listen(t.Context(), "raft", flagRaft, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		self := raftio.Address{Disk: "theirs", HostPort: lis.Addr().String()}
		sender := newIdentity("n2", &dataDir{disk: self.Disk}, lis.Addr().String(), n.log)
		network := raftio.NewTransport(raftio.NewConns(lis, self, sender), hclog.NewNullLogger())
		t.Cleanup(func() { _ = network.(raft.WithClose).Close() })
		return network
	}
	leader, other := sender(), sender()
	silent, silence := io.Pipe()
	t.Cleanup(func() { _ = silence.Close() })
	head := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"),
		Addr: []byte(leader.LocalAddr())}
	sent := make(chan error, 1) // size 1: the test may have ended
	go func() {
		var got raft.InstallSnapshotResponse
		sent <- leader.InstallSnapshot("n1", n.network.LocalAddr(), &raft.InstallSnapshotRequest{
			RPCHeader: head, SnapshotVersion: raft.SnapshotVersionMax, Term: 7,
			LastLogIndex: 9, LastLogTerm: 7, Size: 1 << 20,
			Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
				{ID: "n2", Address: leader.LocalAddr()}}}),
		}, &got, io.MultiReader(bytes.NewReader(make([]byte, 1<<10)), silent))
	}()
	retry(t, func() (bool, error) { // once the main loop reads, its term is the sender's
		if term := n.raft.CurrentTerm(); term != 7 {
			return false, errors.New("the snapshot has not begun")
		}
		return true, nil
	})
	retry(t, func() (bool, error) { // its connection may be one of those that are broken
		var got raft.RequestVoteResponse
		return got.Granted, other.RequestVote("n1", n.network.LocalAddr(),
			&raft.RequestVoteRequest{RPCHeader: head, Term: 8}, &got)
	})
	_ = silence.CloseWithError(errors.New("the sender is killed"))
	if err := <-sent; err == nil {
		t.Error("half a snapshot was taken")
	}
}
