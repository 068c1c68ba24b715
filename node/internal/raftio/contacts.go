package raftio

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Contact is the last answer of a follower to a heartbeat.
type Contact struct {
	At        time.Time
	LastIndex uint64 // of its log then

	// The server has answered, in this term, a request that was sent after this question was asked.
	term, question uint64
}

// Contacts is a network for raft that remembers the followers' answers to heartbeats. Raft keeps
// that knowledge to itself. It decides who may vote and who may be removed, and confirms reads, but
// never whether an entry is committed.
type Contacts struct {
	Transport
	// News gets something after each answer. Size 1: more is dropped.
	News chan struct{}
	// CatchUp is signaled while a follower catches up, in a new term or after it was unreachable.
	// Size 1: further signals are dropped.
	CatchUp chan struct{}

	asks sync.WaitGroup // the goroutines that ask

	mu       sync.Mutex
	closed   bool
	byID     map[raft.ServerID]Contact // of members: see Keep
	question uint64                    // the last one that was asked
	// heartbeat is what raft sends its followers in the latest term in which it led.
	heartbeat raft.AppendEntriesRequest
	// asked has the servers that are being asked. One has true if another question has come since.
	asked map[raft.ServerID]bool
	// caughtUp has the term in which a member was seen to catch up. A missed heartbeat clears it.
	caughtUp map[raft.ServerID]uint64
}

var (
	_ raft.Transport   = (*Contacts)(nil)
	_ raft.WithPreVote = (*Contacts)(nil)
	_ raft.WithClose   = (*Contacts)(nil)
)

// NewContacts wraps a network.
func NewContacts(network Transport) *Contacts {
	return &Contacts{
		Transport: network, News: make(chan struct{}, 1), CatchUp: make(chan struct{}, 1),
		byID: map[raft.ServerID]Contact{}, asked: map[raft.ServerID]bool{},
		caughtUp: map[raft.ServerID]uint64{},
	}
}

// AppendEntries sends entries or a heartbeat and records the answer. Entries in a pipeline do not
// pass here, but heartbeats go on beside it, a few in each heartbeat timeout.
func (c *Contacts) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	c.mu.Lock()
	question := c.question // read before the request is sent
	if args.Term > c.heartbeat.Term {
		c.heartbeat = raft.AppendEntriesRequest{RPCHeader: args.RPCHeader, Term: args.Term}
	}
	c.mu.Unlock()
	err := c.Transport.AppendEntries(id, to, args, resp)
	switch {
	case err == nil && resp.Success:
		c.record(id, Contact{LastIndex: resp.LastLog, term: args.Term, question: question})
		if c.recordReplication(id, args) {
			select {
			case c.CatchUp <- struct{}{}:
			default:
			}
		}
	case err != nil && isHeartbeat(args): // other requests also fail if only the disk is slow
		c.mu.Lock()
		delete(c.caughtUp, id)
		c.mu.Unlock()
	}
	return err
}

// recordReplication records a successful request, and reports whether it was part of a catch-up.
// Each part counts, because Raft may send the last one through a pipeline.
func (c *Contacts) recordReplication(id raft.ServerID, args *raft.AppendEntriesRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := args.PrevLogEntry + uint64(len(args.Entries)) // 0 in a heartbeat or a disk probe
	if last == 0 || c.caughtUp[id] >= args.Term {
		return false
	}
	if last >= args.LeaderCommitIndex {
		c.caughtUp[id] = args.Term
	}
	return true
}

// Record records that a server has answered just now.
func (c *Contacts) Record(id raft.ServerID, lastIndex uint64) {
	c.record(id, Contact{LastIndex: lastIndex})
}

func (c *Contacts) record(id raft.ServerID, now Contact) {
	now.At = time.Now()
	c.mu.Lock()
	switch last := c.byID[id]; { // answers may come in another order than they were asked for
	case last.term > now.term:
		now.term, now.question = last.term, last.question
	case last.term == now.term:
		now.question = max(last.question, now.question)
	}
	c.byID[id] = now
	c.mu.Unlock()
	select {
	case c.News <- struct{}{}:
	default:
	}
}

// Ask asks the other voters whether they follow server self in a term in which it leads, and
// numbers the question. It sends each of them a heartbeat more, and does not wait for answers. Raft
// would send one, too, if it were asked by VerifyLeader, but only once it has written its log.
func (c *Contacts) Ask(term uint64, self raft.ServerID, members []raft.Server) (question uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.question++
	if c.closed || c.heartbeat.Term != term { // then raft's own next heartbeats have to do
		return c.question
	}
	for _, s := range members {
		if s.Suffrage != raft.Voter || s.ID == self {
			continue
		}
		_, busy := c.asked[s.ID]
		c.asked[s.ID] = busy
		if !busy {
			c.asks.Go(func() { c.ask(s) })
		}
	}
	return c.question
}

// ask sends heartbeats to a server, one at a time, until it was asked the latest question.
func (c *Contacts) ask(s raft.Server) {
	for again := true; again; {
		c.mu.Lock()
		heartbeat := c.heartbeat
		c.asked[s.ID] = false
		c.mu.Unlock()
		// If that fails, raft's own heartbeats go on.
		_ = c.AppendEntries(s.ID, s.Address, &heartbeat, &raft.AppendEntriesResponse{})
		c.mu.Lock()
		if again = c.asked[s.ID] && !c.closed; !again {
			delete(c.asked, s.ID)
		}
		c.mu.Unlock()
	}
}

// Confirm reports whether a majority of the voters follow server self in a term, and did so after a
// question was asked. Self counts itself, and has to know that it is in that term.
func (c *Contacts) Confirm(
	question, term uint64, self raft.ServerID, members []raft.Server,
) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	voters, follow := 0, 0
	for _, s := range members {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if last := c.byID[s.ID]; s.ID == self || last.term == term && last.question >= question {
			follow++
		}
	}
	return follow > voters/2
}

// Within returns the last answer of a server, and whether it came in the last d.
func (c *Contacts) Within(id raft.ServerID, d time.Duration) (Contact, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, ok := c.byID[id]
	return last, ok && time.Since(last.At) <= d
}

// Keep forgets every server that is not among members.
func (c *Contacts) Keep(members []raft.Server) {
	in := map[raft.ServerID]bool{}
	for _, s := range members {
		in[s.ID] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.byID {
		if !in[id] {
			delete(c.byID, id)
		}
	}
	maps.DeleteFunc(c.caughtUp, func(id raft.ServerID, _ uint64) bool { return !in[id] })
}

// Close closes the network, if it can be closed, and asks nobody any more.
func (c *Contacts) Close() (err error) {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	if closer, ok := c.Transport.(raft.WithClose); ok {
		err = closer.Close()
	}
	c.asks.Wait()
	return err
}
