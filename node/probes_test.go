package node

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// TestReadyOnceReplayed: a node was ready while it still applied its log. A rolling update then
// took the next one, and a leader that had just started decided nothing for as long.
func TestReadyOnceReplayed(t *testing.T) {
	open, err := fsm.EncodeEntry(fsm.Entry{Open: true})
	if err != nil {
		t.Fatal(err)
	}
	command := &raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: open}
	started := func() *Node {
		log := raft.NewInmemStore()
		if err := log.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration}, command,
			{Index: 3, Term: 2, Type: raft.LogNoop}}); err != nil {
			t.Fatal(err)
		}
		n := &Node{fsm: fsm.NewFSM(nil), data: &dataDir{Stores: Stores{Logs: log}}}
		if n.lastCommand = lastCommandOf(log); n.lastCommand != command.Index || n.hasReplayed() {
			t.Fatalf("the last command is %d, and applied: %t", n.lastCommand, n.hasReplayed())
		}
		return n
	}
	n := started()
	n.fsm.Apply(command.Index, command.Term, command.Data)
	if !n.hasReplayed() {
		t.Error("not ready after the last command")
	}
	n = started()
	if err := n.data.Logs.DeleteRange(2, 3); err != nil || !n.hasReplayed() {
		t.Errorf("not ready though the command was overwritten: %v", err)
	}
}
