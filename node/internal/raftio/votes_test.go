package raftio

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// crashingVotes fails every write after a number of them.
type crashingVotes struct {
	raft.StableStore
	writes int // that still succeed
}

func (c *crashingVotes) write(do func() error) error {
	if c.writes--; c.writes < 0 {
		return errors.New("crashed")
	}
	return do()
}

func (c *crashingVotes) Set(key, value []byte) error {
	return c.write(func() error { return c.StableStore.Set(key, value) })
}

func (c *crashingVotes) SetUint64(key []byte, value uint64) error {
	return c.write(func() error { return c.StableStore.SetUint64(key, value) })
}

// askForVote starts a voter from disk, asks it for one vote, and stops it. Only so many writes of
// that vote reach the disk.
func askForVote(
	t *testing.T, disk *raft.InmemStore, writes int, candidate string, term, lastIndex uint64,
) bool {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "voter", hclog.NewNullLogger()
	config.HeartbeatTimeout, config.ElectionTimeout = time.Hour, time.Hour
	address, network := raft.NewInmemTransport("voter")
	_, caller := raft.NewInmemTransport("")
	caller.Connect(address, network)
	stores := NewDurable(disk, &crashingVotes{disk, writes + 1}) // raft stores its term as it starts
	r, err := NewRaft(config, &raft.MockFSM{}, stores, stores, raft.NewInmemSnapshotStore(), network)
	if err != nil {
		t.Fatal(err)
	}
	var response raft.RequestVoteResponse
	err = caller.RequestVote("voter", address, &raft.RequestVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(candidate)},
		Term:      term, LastLogIndex: lastIndex, LastLogTerm: 1,
	}, &response)
	if err = errors.Join(err, r.Shutdown().Error()); err != nil {
		t.Fatal(err)
	}
	return response.Granted
}

// TestCrashDuringVote crashes a voter after each write of a vote. After a crash between the vote's
// term and its candidate, the voter granted its vote to the candidate of the term before, whose log
// lacked an entry.
func TestCrashDuringVote(t *testing.T) {
	const all = 3 // the current term, and the vote's term and candidate
	for writes := range all + 1 {
		t.Run(fmt.Sprint(writes, " writes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := raft.NewInmemStore()
				if !askForVote(t, disk, all, "stale", 2, 0) {
					t.Fatal("the first vote was not granted")
				}
				if err := disk.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}); err != nil {
					t.Fatal(err)
				}
				granted := askForVote(t, disk, writes, "current", 3, 1)
				if granted != (writes == all) {
					t.Errorf("granted: %t, after %d of %d writes", granted, writes, all)
				}
				if askForVote(t, disk, all, "stale", 3, 0) {
					t.Error("voted for a candidate whose log lacks an entry")
				}
				if askForVote(t, disk, all, "other", 3, 1) == granted {
					t.Errorf("got a vote for both or neither of two candidates; for the first: %t", granted)
				}
			})
		})
	}
}
