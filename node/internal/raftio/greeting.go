package raftio

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/certs"
)

// A connection between servers begins with a greeting, so that nobody takes one server for another.
//
// The caller names itself and the disk that it means to reach. The server that is called answers
// with the name of its life, or with the reason why it refuses, and hangs up then. An old
// configuration may send a candidate to an address where another server runs by now; with that
// server's vote, a candidate that lacks committed entries could win. The same holds for a vote of
// another cluster.
//
// A connection may also be for calls of the API: see Conns.Calls.

// Caller is how a server names itself to another one.
type Caller struct {
	ID   string `json:"i"`
	Disk string `json:"d"`
	// Starts counts how often the disk was started, and Life names the last start.
	Starts  uint64 `json:"n"`
	Life    string `json:"l"`
	Cluster string `json:"c,omitempty"` // the cluster's id, once it is known
	At      string `json:"a"`           // the host:port at which it is called back
	// API and Gossip are the server's other addresses, so that a Raft connection is enough to find
	// them. Either is empty before its listener is up.
	API    string `json:"p,omitempty"`
	Gossip string `json:"g,omitempty"`
}

// Others is what a server knows of the others.
type Others interface {
	// Self is how this server names itself now.
	Self() Caller
	// Check returns why a caller must not speak to this server; nil if it may. It blocks for no longer
	// than one exchange.
	Check(Caller) error
	// Where returns the host:port at which a disk's server was seen last; "" if it was not.
	Where(disk string) string
}

// DiskLen is the length of a disk's name: random characters, enough that no two disks share one.
const DiskLen = 12

const (
	// namedWord begins a greeting. It tells a program that does not speak raft from a server that
	// is meant for another address.
	namedWord = "leased-name "
	// maxGreeting bounds the rest of a greeting, and an answer, in bytes.
	maxGreeting = 1024
	// The answers to a greeting are a line that begins with one of these. The life of the server
	// or the reason follows.
	welcome = "ok "
	refusal = "no "
)

// named is what follows namedWord, in JSON, on one line. Without a caller it only asks for the life
// of the server, which then hangs up.
type named struct {
	To    string `json:"to"`              // a disk; empty: any
	Calls bool   `json:"calls,omitempty"` // the connection is for calls of the API, and not for raft
	// Lost asks whether the leader of that id is lost. Like a greeting without a caller, it is
	// answered, and the server hangs up.
	Lost string `json:"lost,omitempty"`
	Caller
}

// Lost is the answer to the question whether a leader is lost, and how far the log of the server
// goes that gives it.
type Lost struct {
	ID    string `json:"id"`
	Lost  bool   `json:"lost"`
	Term  uint64 `json:"term"` // of the last entry
	Index uint64 `json:"index"`
}

// Before reports whether l's server is to stand for election rather than other's: it has the longer
// log, as raft compares them, or the first id.
func (l Lost) Before(other Lost) bool {
	return cmp.Or(cmp.Compare(other.Term, l.Term), cmp.Compare(other.Index, l.Index),
		cmp.Compare(l.ID, other.ID)) < 0
}

var (
	errOtherServer = errors.New("node: the connection is meant for another server")
	// errNoAnswer is returned when a server does not answer a greeting.
	errNoAnswer = errors.New("node: no response to the handshake")
)

// greet sends a greeting and returns what the server answers: its life, and perhaps more.
func greet(conn net.Conn, hello named, timeout time.Duration) (answer string, err error) {
	line, err := json.Marshal(hello)
	if err != nil {
		return "", err
	}
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	if _, err := conn.Write(fmt.Appendf(nil, "%s%s\n", namedWord, line)); err != nil {
		return "", fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	answer, err = readLine(conn)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	if why, ok := strings.CutPrefix(answer, refusal); ok {
		return "", fmt.Errorf("the node at %s rejected the connection: %s", conn.RemoteAddr(), why)
	}
	answer, ok := strings.CutPrefix(answer, welcome)
	if !ok {
		return "", errOtherServer
	}
	return answer, conn.SetDeadline(time.Time{})
}

// readLine reads up to the end of a line and no further, since what follows is another reader's.
func readLine(from io.Reader) (string, error) {
	var line []byte
	for one := make([]byte, 1); len(line) < maxGreeting; {
		if _, err := io.ReadFull(from, one); err != nil {
			return string(line), err
		}
		if one[0] == '\n' {
			return string(line), nil
		}
		line = append(line, one[0])
	}
	return "", errOtherServer
}

// greetedConn is a connection that another server opened. Its greeting is checked before anything
// else is read.
type greetedConn struct {
	net.Conn
	of      *Conns
	greeted bool
	handed  bool // it is not raft's any more
}

// Read reads what follows the greeting. The greeting must arrive within exchangeTimeout. Raft reads
// a connection from one goroutine.
func (c *greetedConn) Read(p []byte) (int, error) {
	if !c.greeted {
		if err := c.receive(); err != nil {
			_ = c.Close() // raft does so as well
			return 0, err // raft logs any but io.EOF
		}
		c.greeted = true
	}
	n, err := c.Conn.Read(p)
	if err != nil {
		c.of.noteEnded()
	}
	return n, err
}

// Close closes the connection, unless it is for calls.
func (c *greetedConn) Close() error {
	if c.handed {
		return nil
	}
	return c.Conn.Close()
}

// receive reads the greeting, and answers it.
func (c *greetedConn) receive() error {
	if err := c.SetDeadline(time.Now().Add(c.of.timeout)); err != nil {
		return err
	}
	if conn, ok := c.Conn.(*certs.Conn); ok && conn.Begin() != nil {
		return io.EOF // the reason was logged
	}
	word := make([]byte, len(namedWord))
	if _, err := io.ReadFull(c.Conn, word); err != nil {
		return err
	}
	if string(word) != namedWord {
		return errOtherServer
	}
	if err := c.receiveNamed(); err != nil {
		return err
	}
	return c.SetDeadline(time.Time{})
}

func (c *greetedConn) receiveNamed() error {
	line, err := readLine(c.Conn)
	if err != nil {
		return err
	}
	var hello named
	if err = json.Unmarshal([]byte(line), &hello); err != nil {
		return errOtherServer
	}
	switch {
	case hello.To != "" && hello.To != c.of.self.Disk:
		err = fmt.Errorf("%w: its data directory is not the one that was asked for", errOtherServer)
	case hello.ID != "":
		err = c.of.others.Check(hello.Caller)
	}
	if err != nil {
		why := strings.ReplaceAll(err.Error(), "\n", " ")
		_, _ = fmt.Fprintf(c.Conn, "%s%.*s\n", refusal, maxGreeting/2, why) // it hangs up anyway
		return err
	}
	answer := welcome + c.of.others.Self().Life
	if hello.Lost != "" {
		told, err := json.Marshal(c.of.lost(hello.Lost))
		if err != nil {
			return err
		}
		answer += " " + string(told)
	}
	if _, err = fmt.Fprintln(c.Conn, answer); err != nil {
		return err
	}
	switch {
	case hello.ID == "" || hello.Lost != "":
		return io.EOF
	case hello.Calls:
		return c.handOver()
	}
	return nil
}

// handOver gives the connection to whoever serves calls. For raft it has ended.
func (c *greetedConn) handOver() error {
	if err := c.SetDeadline(time.Time{}); err != nil {
		return err
	}
	select {
	case c.of.calls <- c.Conn:
		c.handed = true
		return io.EOF
	case <-c.of.done:
		return net.ErrClosed
	case <-time.After(exchangeTimeout):
		return errors.New("node: no request handler is registered")
	}
}
