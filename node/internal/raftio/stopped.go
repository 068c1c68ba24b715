package raftio

import (
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ReplayStopped gives a state machine all that the data directory of a stopped server holds: the
// newest snapshot, and every entry after it, committed or not. It verifies the directory as
// OpenStores does, locks it meanwhile, and changes nothing in it. After an error the state machine
// must be discarded.
func ReplayStopped(dir string, fsm raft.FSM, log hclog.Logger) error {
	return (&verifier{dir: dir, fsm: fsm}).run(log)
}
