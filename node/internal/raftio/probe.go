package raftio

import (
	"context"
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// A disk probe asks a follower to complete one disk write. A leader whose disk is stalled uses it
// to find out whether another server would do better.
//
// The probe is a heartbeat with a PrevLogTerm that no entry has, so it works on every transport.
// Raft ignores that field without a PrevLogEntry: a server of an earlier release responds as to a
// heartbeat, and counts as having a fast disk.
const probeMarker = math.MaxUint64

// probeKey is the key in the stable store that a probe writes. It is never read.
const probeKey = "DiskProbe"

// isDiskProbe reports whether a request, which may be nil, is a disk probe.
func isDiskProbe(r *raft.AppendEntriesRequest) bool {
	return r != nil && r.PrevLogEntry == 0 && r.PrevLogTerm == probeMarker
}

// answerProbe responds after one disk write. Only one probe is written at a time.
func (in *inbox) answerProbe(rpc raft.RPC, term uint64) {
	if in.probing.Swap(true) {
		in.reject(rpc, errBlocked)
		return
	}
	in.tasks.Go(func() {
		err := in.stable.Set([]byte(probeKey), []byte{1})
		in.probing.Store(false)
		rpc.Respond(in.response(term), err)
	})
}

// ProbeDisks has the other voters write to their disks, and returns how long it took until enough
// of them had done so to form a quorum without this server. It reports false if too few did, or if
// ctx ended. The caller must be the leader of term, and must not call it after Shutdown.
func (r *Raft) ProbeDisks(ctx context.Context, term uint64) (took time.Duration, ok bool) {
	var others []raft.Server
	voters := 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID != r.id {
			others = append(others, s)
		}
	}
	missing := voters/2 + 1
	if len(others) < missing {
		return 0, false
	}
	began := time.Now()
	results := make(chan bool, len(others)) // no probe waits for the caller
	for _, s := range others {
		r.transport.probes.Go(func() {
			_, written := r.sendProbe(term, s)
			results <- written
		})
	}
	for left := len(others); missing > 0 && left >= missing; left-- {
		select {
		case written := <-results:
			if written {
				missing--
			}
		case <-ctx.Done():
			return 0, false
		}
	}
	return time.Since(began), missing == 0
}

// ProbeDisk has one server write to its disk, and returns the last index of its log. It reports
// false if the server did not, or if ctx ended. The caller is bound as for ProbeDisks.
func (r *Raft) ProbeDisk(ctx context.Context, term uint64, s raft.Server) (last uint64, ok bool) {
	result := make(chan *raft.AppendEntriesResponse, 1) // the probe does not wait for the caller
	r.transport.probes.Go(func() {
		response, written := r.sendProbe(term, s)
		response.Success = response.Success && written
		result <- response
	})
	select {
	case response := <-result:
		return response.LastLog, response.Success
	case <-ctx.Done():
		return 0, false
	}
}

func (r *Raft) sendProbe(term uint64, s raft.Server) (_ *raft.AppendEntriesResponse, written bool) {
	t, response := r.transport, &raft.AppendEntriesResponse{}
	header := raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(r.id), Addr: t.EncodePeer(r.id, t.LocalAddr()),
	}
	request := raft.AppendEntriesRequest{RPCHeader: header, Term: term, PrevLogTerm: probeMarker}
	return response, t.AppendEntries(s.ID, s.Address, &request, response) == nil
}
