package certs

import (
	"net"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// maxBeginning is how many clients may wait for their turn before no more are accepted.
	maxBeginning = 64
	// inARow is how many of a host begin, one after the other, before turns are followed by a rest.
	inARow = 16
)

// turns are those of clients to begin a connection with TLS. Each takes a fraction of a millisecond
// of a processor, and thousands may begin at once: those of a leader that was lost, or a program
// that does nothing else. Calls, and the other members, need the processors as well.
type turns struct {
	waiting chan struct{} // has one thing for each client that has a turn, or waits for one
	atWork  chan struct{} // has one for each turn that is taken

	last  atomic.Pointer[string] // the host that had the latest turn
	again atomic.Int64           // how many it has had in a row
}

func newTurns() *turns {
	return &turns{waiting: make(chan struct{}, maxBeginning),
		atWork: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// take has do use a connection in turn. While it waits for the other side, others have theirs.
func (t *turns) take(conn net.Conn, do func(net.Conn)) {
	in := &inTurn{Conn: conn, turns: t, rests: t.manyOf(conn.RemoteAddr())}
	in.begin()
	do(in)
	in.end()
	in.turns = nil
}

// manyOf reports whether a host has had many turns in a row. Those of a fleet that connects to
// another leader are of many hosts, and need no rests.
func (t *turns) manyOf(client net.Addr) bool {
	host, _, _ := net.SplitHostPort(client.String())
	if last := t.last.Swap(&host); last == nil || *last != host {
		t.again.Store(0)
	}
	return t.again.Add(1) > inARow
}

// inTurn is a connection whose user takes turns.
type inTurn struct {
	net.Conn
	turns *turns // nil: no other turn follows
	works bool   // it is this one's turn
	rests bool   // afterwards nobody has the turn for as long as this one has worked
	began time.Time
}

func (c *inTurn) begin() {
	c.turns.waiting <- struct{}{}
	c.turns.atWork <- struct{}{}
	c.works, c.began = true, time.Now()
}

func (c *inTurn) end() {
	if !c.works {
		return
	}
	c.works = false
	t := c.turns
	<-t.waiting
	if !c.rests {
		<-t.atWork
		return
	}
	time.AfterFunc(time.Since(c.began), func() { <-t.atWork })
}

// Read lets others have their turn until there is something to read.
func (c *inTurn) Read(p []byte) (int, error) {
	if c.turns == nil {
		return c.Conn.Read(p)
	}
	c.end()
	defer c.begin()
	return c.Conn.Read(p)
}

// Write ends the turn, since the other side may take its time to read. A handshake goes on when it
// has answered.
func (c *inTurn) Write(p []byte) (int, error) {
	c.end()
	return c.Conn.Write(p)
}

// Listen returns a listener that accepts nobody while many wait for their turn to begin.
func (g *Gate) Listen(lis net.Listener) net.Listener { return patient{lis, g.turns.waiting} }

type patient struct {
	net.Listener
	waiting chan struct{}
}

// Accept waits for a connection, and for room.
func (l patient) Accept() (net.Conn, error) {
	l.waiting <- struct{}{}
	<-l.waiting
	return l.Listener.Accept()
}
