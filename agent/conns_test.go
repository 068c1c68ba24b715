package agent

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client/admission/overload"
)

// Connections started calls faster than an overloaded agent shed them, and each had a stack.
func TestAnOverloadedConnectionQueuesBehindItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := &connSet{gate: overload.NewGate(1), turns: make(chan struct{}, 1)}
		set.gate.Enter()
		set.gate.Enter()
		set.turns <- struct{}{}
		caller, server := net.Pipe()
		read := make(chan error, 1)
		go func() {
			_, err := (&trackedConn{Conn: server, set: set}).Read(make([]byte, 8))
			read <- err
		}()
		_, err := caller.Write([]byte("call"))
		must(t, err)
		if synctest.Wait(); len(read) > 0 {
			t.Error("the connection delivered a call while no turn was free")
		}
		<-set.turns
		must(t, <-read)
	})
}
