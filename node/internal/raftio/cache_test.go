package raftio

import (
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

var _ raft.MonotonicLogStore = LogCache{}

func TestLogCacheDoesNotRetainTheCallersEntry(t *testing.T) {
	cache, err := NewLogCache(4, raft.NewInmemStore())
	if err != nil {
		t.Fatal(err)
	}
	entry := &raft.Log{Index: 1, Term: 2, Data: []byte("command")}
	original := weak.Make(entry)
	if err := cache.StoreLog(entry); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if original.Value() != nil {
		t.Error("the cache retains the entry, and so the future around it")
	}
	var got raft.Log
	if err := cache.GetLog(1, &got); err != nil || got.Term != 2 || string(got.Data) != "command" {
		t.Errorf("GetLog(1) = %+v, %v", got, err)
	}
}
