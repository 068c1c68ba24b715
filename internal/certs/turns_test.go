package certs

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// caller is a connection from a host.
type caller struct {
	net.Conn
	host byte
}

func (c caller) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.host)} }

// TestHandshakesTakeTurns: thousands that began at once, of a program that only said hello, had all
// processors. Calls of others took thirty times as long. A client that says nothing holds up
// nobody, and neither does a fleet that connects anew.
func TestHandshakesTakeTurns(t *testing.T) {
	const work, many = time.Millisecond, 10 * inARow
	for _, c := range []struct {
		hosts int
		want  time.Duration // for all of them
	}{{1, (2*many - inARow) * work}, {2, many * work}} {
		synctest.Test(t, func(t *testing.T) {
			all := newTurns()
			all.atWork = make(chan struct{}, 1)
			silent, client := net.Pipe()
			var first, beginning sync.WaitGroup
			first.Go(func() {
				all.take(silent, func(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) })
			})
			synctest.Wait()
			began, atWork := time.Now(), 0
			for i := range many {
				beginning.Go(func() {
					all.take(caller{host: byte(i % c.hosts)}, func(net.Conn) {
						if atWork++; atWork > cap(all.atWork) {
							t.Errorf("%d are at work", atWork)
						}
						<-time.After(work)
						atWork--
					})
				})
				synctest.Wait() // they come one after the other
			}
			beginning.Wait()
			if took := time.Since(began); (took - c.want).Abs() > work {
				t.Errorf("%d of %d hosts took %s, want %s", many, c.hosts, took, c.want)
			}
			if _, err := client.Write([]byte{0}); err != nil {
				t.Error(err)
			}
			first.Wait()
			if len(all.waiting) > 0 {
				t.Error("somebody still waits")
			}
		})
	}
}

// TestNobodyWaitsForAReader: a client that said hello and did not read the answer kept the turn, if
// that was longer than what the system takes: with many authorities in it, for example.
func TestNobodyWaitsForAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTurns()
		all.atWork = make(chan struct{}, 1)
		server, client := net.Pipe()
		var writing sync.WaitGroup
		writing.Go(func() {
			all.take(server, func(conn net.Conn) { _, _ = conn.Write([]byte{0}) })
		})
		synctest.Wait()
		if len(all.waiting)+len(all.atWork) > 0 {
			t.Error("it is the turn of a client that does not read")
		}
		_ = client.Close()
		writing.Wait()
	})
}

// TestNobodyIsAcceptedWhileManyWait: or they would take memory, and time to look after them.
func TestNobodyIsAcceptedWhileManyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := NewGate(nil, false, nil)
		lis := gate.Listen(waiting{})
		for range maxBeginning {
			gate.turns.waiting <- struct{}{}
		}
		accepted := false
		go func() {
			_, _ = lis.Accept()
			accepted = true
		}()
		if synctest.Wait(); accepted {
			t.Error("a client was accepted")
		}
		<-gate.turns.waiting
		if synctest.Wait(); !accepted {
			t.Error("a client was not accepted though there was room")
		}
	})
}

// waiting is a listener that somebody waits at.
type waiting struct{ net.Listener }

func (waiting) Accept() (net.Conn, error) { return nil, nil }
