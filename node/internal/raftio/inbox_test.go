package raftio

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// inTerm is the state of a follower in a term.
type inTerm uint64

func (s inTerm) CurrentTerm() uint64 { return uint64(s) }
func (inTerm) LastIndex() uint64     { return 7 }
func (inTerm) State() raft.RaftState { return raft.Follower }

// blockedInbox runs the inbox of a follower in term 5 whose main loop takes nothing. send delivers
// a request, and returns the response, or nil if the request waits for the main loop.
func blockedInbox(t *testing.T) (in *inbox, send func(raft.RPC) *raft.RPCResponse) {
	t.Helper()
	in = &inbox{out: make(chan raft.RPC), timeout: time.Second, state: inTerm(5)}
	requests := make(chan raft.RPC)
	in.tasks.Go(func() { in.run(requests, t.Context().Done()) })
	t.Cleanup(in.tasks.Wait)
	return in, func(rpc raft.RPC) *raft.RPCResponse {
		responses := make(chan raft.RPCResponse, 1)
		rpc.RespChan = responses
		requests <- rpc
		synctest.Wait()
		select {
		case r := <-responses:
			return &r
		default:
			return nil
		}
	}
}

// delivered takes everything that waits for the main loop.
func delivered(in *inbox) (commands []any) {
	for {
		synctest.Wait()
		select {
		case rpc := <-in.out:
			commands = append(commands, rpc.Command)
		default:
			return commands
		}
	}
}

// TestHeartbeatAcknowledgement: a deposed leader is never confirmed, and a blocked main loop
// confirms a leader only for a while.
func TestHeartbeatAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, send := blockedInbox(t)
		for _, tt := range []struct {
			after   time.Duration
			term    uint64
			success bool
			err     error
		}{
			{0, 4, false, nil},
			{0, 5, true, nil},
			{0, 5, true, nil},
			{0, 6, true, nil},
			{StallThreshold, 6, false, nil},
			{maxBlocked, 6, false, errBlocked},
		} {
			<-time.After(tt.after)
			got := send(raft.RPC{Command: &raft.AppendEntriesRequest{Term: tt.term}})
			if got == nil || !errors.Is(got.Error, tt.err) {
				t.Fatalf("%+v: got %+v", tt, got)
			}
			if r, ok := got.Response.(*raft.AppendEntriesResponse); ok != (tt.err == nil) ||
				ok && (r.Success != tt.success || r.Term != 5 || r.LastLog != 7) {
				t.Errorf("%+v: got %+v", tt, r)
			}
		}
		if got := delivered(in); len(got) != 2 {
			t.Errorf("the main loop got %d heartbeats, want one each of terms 5 and 6", len(got))
		}
	})
}

// TestElectionRequestsExpire: a server that recovers from a stall starts no election that was
// requested long ago.
func TestElectionRequestsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, send := blockedInbox(t)
		vote := &raft.RequestVoteRequest{}
		for _, command := range []any{&raft.TimeoutNowRequest{}, vote, &raft.RequestPreVoteRequest{}} {
			send(raft.RPC{Command: command})
		}
		<-time.After(2 * in.timeout)
		if got := delivered(in); len(got) != 1 || got[0] != any(vote) {
			t.Errorf("the main loop got %v, want only the vote request", got)
		}
	})
}

// TestInboxIsBounded: a full inbox rejects requests. It consumes the body of a snapshot first,
// which over TCP precedes the next request on the connection.
func TestInboxIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, send := blockedInbox(t)
		for i := range uint64(maxInbox) {
			if got := send(raft.RPC{Command: &raft.RequestVoteRequest{Term: i}}); got != nil {
				t.Fatalf("request %d: got %+v", i, got)
			}
		}
		body := strings.NewReader("snapshot")
		got := send(raft.RPC{Command: &raft.InstallSnapshotRequest{}, Reader: body})
		if got == nil || !errors.Is(got.Error, errBlocked) || body.Len() > 0 {
			t.Errorf("got %+v, with %d bytes unread", got, body.Len())
		}
		commands := delivered(in)
		if len(commands) != maxInbox {
			t.Fatalf("the main loop got %d requests, want %d", len(commands), maxInbox)
		}
		for i, command := range commands {
			if term := command.(*raft.RequestVoteRequest).Term; term != uint64(i) {
				t.Errorf("request %d came in place %d", term, i)
			}
		}
	})
}
