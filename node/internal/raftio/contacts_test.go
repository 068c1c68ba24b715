package raftio

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// answering is a network that hands out, for each request, what has it answered when it is closed.
type answering struct {
	Transport
	sent chan chan struct{}
}

func (a answering) AppendEntries(_ raft.ServerID, _ raft.ServerAddress,
	_ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	answer := make(chan struct{})
	a.sent <- answer
	<-answer
	resp.Success = true
	return nil
}

// TestEachQuestionIsSent: to each other voter, one heartbeat at a time, however many ask.
func TestEachQuestionIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := answering{sent: make(chan chan struct{}, 9)}
		c := NewContacts(net)
		members := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "X", Suffrage: raft.Nonvoter}}
		c.Ask(7, "a", members)
		synctest.Wait()
		if len(net.sent) > 0 {
			t.Error("a heartbeat was sent before raft had sent one")
		}
		go c.AppendEntries("b", "", &raft.AppendEntriesRequest{Term: 7}, //nolint:errcheck // never fails
			&raft.AppendEntriesResponse{})
		close(<-net.sent)
		first := c.Ask(7, "a", members)
		slow := <-net.sent
		var last uint64
		for range 5 {
			last = c.Ask(7, "a", members)
		}
		synctest.Wait()
		if n := len(net.sent); n > 0 {
			t.Errorf("%d more heartbeats were sent before the answer to the first", n)
		}
		close(slow)
		next := <-net.sent
		if !c.Confirm(first, 7, "a", members) || c.Confirm(last, 7, "a", members) {
			t.Error("the first answer is to the first question alone")
		}
		close(next)
		synctest.Wait()
		if !c.Confirm(last, 7, "a", members) || len(net.sent) > 0 {
			t.Errorf("the last question has no answer, or %d too many", len(net.sent))
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestWhoConfirmsALeader: a majority of the voters that answered, in the term, what was sent after
// the question.
func TestWhoConfirmsALeader(t *testing.T) {
	net := answering{sent: make(chan chan struct{})}
	c := NewContacts(net)
	members := func(voters ...raft.ServerID) (all []raft.Server) {
		for _, id := range voters {
			all = append(all, raft.Server{ID: id})
		}
		return append(all, raft.Server{ID: "X", Suffrage: raft.Nonvoter})
	}
	three, five := members("a", "b", "c"), members("a", "b", "c", "d", "e")
	send := func(id raft.ServerID, term uint64) (answered func()) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			args := &raft.AppendEntriesRequest{Term: term}
			if err := c.AppendEntries(id, "", args, &raft.AppendEntriesResponse{}); err != nil {
				t.Error(err)
			}
		}()
		answer := <-net.sent
		return func() { close(answer); <-done }
	}
	want := func(what string, question, term uint64, in []raft.Server, want bool) {
		t.Helper()
		if got := c.Confirm(question, term, "a", in); got != want {
			t.Errorf("%s: got %t", what, got)
		}
	}

	early := send("b", 7)
	first := c.Ask(0, "a", nil)
	early()
	want("an answer to what was sent before", first, 7, three, false)
	want("the only voter", first, 7, members("a"), true)
	send("X", 7)()
	want("a server that does not vote", first, 7, three, false)
	late := send("b", 7)
	send("b", 7)()
	want("one of two others", first, 7, three, true)
	want("one of four others", first, 7, five, false)
	want("a later term", first, 8, three, false)
	want("a server that is no member", first, 7, members("b", "c", "d"), false)
	second := c.Ask(0, "a", nil)
	late()
	want("an old answer that came late", second, 7, three, false)
	want("which takes nothing back", first, 7, three, true)
	old := send("c", 7)
	send("c", 8)()
	old()
	want("an answer of a later term", second, 8, three, true)
	want("an answer of an earlier term after it", second, 7, three, false)
}

// fixedResponse is a transport that returns a given result.
type fixedResponse struct {
	Transport
	rejected bool
	err      error
}

func (f fixedResponse) AppendEntries(_ raft.ServerID, _ raft.ServerAddress,
	_ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	resp.Success = !f.rejected
	return f.err
}

func TestCatchUpSignal(t *testing.T) {
	entry := func(term, index uint64) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{
			Term: term, PrevLogEntry: index - 1, Entries: []*raft.Log{{}}, LeaderCommitIndex: 9}
	}
	heartbeat := &raft.AppendEntriesRequest{Term: 1}
	c := NewContacts(nil)
	for i, step := range []struct {
		request  *raft.AppendEntriesRequest
		response fixedResponse
		want     bool
	}{
		{request: heartbeat},
		{request: entry(1, 8), want: true},
		{request: entry(1, 9), want: true},
		{request: heartbeat},
		{request: entry(1, 10)},
		{request: heartbeat, response: fixedResponse{err: raft.ErrTransportShutdown}},
		{request: entry(1, 11), want: true},
		{request: heartbeat, response: fixedResponse{rejected: true}}, // a slow disk
		{request: entry(1, 12), response: fixedResponse{err: raft.ErrTransportShutdown}},
		{request: entry(1, 12)},
		{request: entry(2, 13), want: true},
	} {
		c.Transport, c.CatchUp = step.response, make(chan struct{}, 1)
		_ = c.AppendEntries("b", "", step.request, &raft.AppendEntriesResponse{})
		if got := len(c.CatchUp) == 1; got != step.want {
			t.Errorf("step %d: got signal %t, want %t", i, got, step.want)
		}
	}
}
