package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// memorySink is a raft.SnapshotSink in memory. Its writes fail with err, if that is set.
type memorySink struct {
	data             bytes.Buffer
	err              error
	closed, canceled bool
}

func (*memorySink) ID() string      { return "memory" }
func (s *memorySink) Close() error  { s.closed = true; return nil }
func (s *memorySink) Cancel() error { s.canceled = true; return nil }

func (s *memorySink) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	return s.data.Write(p)
}

func TestSnapshotAndRestore(t *testing.T) {
	data, err := fsm.EncodeEntry(fsm.Entry{Open: true})
	if err != nil {
		t.Fatal(err)
	}
	source := Adapter{FSM: fsm.NewFSM(nil)}
	applied := source.Apply(&raft.Log{Index: 3, Term: 2, Data: data}).(fsm.Applied)
	if applied.Index != 3 || applied.Epoch != 2 {
		t.Errorf("got %+v, want epoch 2 at index 3", applied)
	}
	frozen, err := source.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Release()

	full := &memorySink{err: errors.New("disk full")}
	if err := frozen.Persist(full); !errors.Is(err, full.err) || full.closed || !full.canceled {
		t.Errorf("Persist to a full disk: got %v, sink %+v, want it canceled", err, full)
	}
	sink := &memorySink{}
	if err := frozen.Persist(sink); err != nil || !sink.closed || sink.canceled {
		t.Fatalf("Persist: got %v, sink %+v, want it closed", err, sink)
	}
	target := Adapter{FSM: fsm.NewFSM(nil)}
	if err := target.Restore(io.NopCloser(&sink.data)); err != nil {
		t.Fatal(err)
	}
	got, _ := target.FSM.DigestAt(3)
	if want, ok := source.FSM.DigestAt(3); !ok || got != want {
		t.Errorf("got digest %q, want %q", got, want)
	}
}

func TestStoppedReplicaHasNoSnapshot(t *testing.T) {
	a := Adapter{FSM: fsm.NewFSM(nil)}
	applied := a.Apply(&raft.Log{Index: 1, Term: 1, Data: []byte{0xff}}).(fsm.Applied)
	if frozen, err := a.Snapshot(); frozen != nil || err == nil || !errors.Is(err, applied.Err) {
		t.Errorf("got %v and %v, want the error %v", frozen, err, applied.Err)
	}
}
