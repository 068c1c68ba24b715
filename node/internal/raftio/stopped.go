package raftio

import (
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ReplayStopped gives a state machine all that the data directory of a stopped server holds: the
// newest snapshot, and every entry after it, committed or not. It verifies the directory as
// OpenStores does, locks it meanwhile, and changes nothing in it. After an error the state machine
// must be discarded. It returns the end of the log, which is the zero value if the log is empty.
func ReplayStopped(dir string, fsm raft.FSM, log hclog.Logger) (LogEnd, error) {
	v := &verifier{dir: dir, fsm: fsm}
	err := v.run(log)
	v.end.Stored = max(v.found.LastIndex, v.found.Snapshot.Index)
	return v.end, err
}

// VerifyStopped returns the error with which OpenStores would refuse a data directory, and changes
// nothing in it.
func VerifyStopped(dir, kind string, log hclog.Logger) error {
	v := &verifier{dir: dir, kind: kind, mayBeNew: true}
	if err := v.run(log); err != nil {
		return err
	}
	_, err := v.chooseStore()
	return err
}
