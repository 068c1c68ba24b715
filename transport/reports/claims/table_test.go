package claims

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/transport/wire"
)

func reportOf(agent uint64, own ...uint64) Report {
	return Report{Agent: agent, Set: wire.ClaimSetID(own), Claims: own, Query: []uint64{1, 2, 3}}
}

func wantAnswer(t *testing.T, got Answer, complete bool, held ...uint64) {
	t.Helper()
	if got.UnknownSet || got.Complete != complete || !slices.Equal(got.Held, held) {
		t.Errorf("got %+v, want %v held, complete: %t", got, held, complete)
	}
}

func TestClaimsExpireAndAreReplaced(t *testing.T) {
	var table Table
	now := time.Unix(1, 0)
	wantAnswer(t, table.Report(now, reportOf(7, 1, 2)), false, 1, 2)
	for i := range TTL / Interval {
		now = now.Add(Interval)
		wantAnswer(t, table.Report(now, reportOf(8, 2, 3)), i == TTL/Interval-1, 1, 2, 3)
	}
	wantAnswer(t, table.Report(now.Add(Interval), reportOf(8, 2, 3)), true, 2, 3)
	wantAnswer(t, table.Report(now.Add(2*Interval), reportOf(8, 1)), true, 1)
	if len(table.agents) != 1 || len(table.sets) != 1 || len(table.held) != 1 || table.total != 1 {
		t.Errorf("the table has %v, %v and %v, want one entry each", table.agents, table.sets, table.held)
	}
}

// A leader that was paused has missed reports, so the silence of an agent means nothing.
func TestTableIsIncompleteAfterAGap(t *testing.T) {
	var table Table
	now := time.Unix(1, 0)
	table.Report(now, reportOf(7, 1))
	for range 2 * TTL / Interval {
		now = now.Add(Interval)
		table.Report(now, reportOf(0)) // a query is no sign that reports arrive
	}
	wantAnswer(t, table.Report(now, reportOf(8, 2)), false, 2)
}

func TestClaimsAreSentOnce(t *testing.T) {
	var table Table
	now, short := time.Unix(1, 0), reportOf(7, 1, 2)
	if short.Claims = nil; !table.Report(now, short).UnknownSet {
		t.Error("an unknown set was accepted without its claims")
	}
	if short.Claims = []uint64{3}; !table.Report(now, short).UnknownSet {
		t.Error("a set was accepted with other claims")
	}
	table.Report(now, reportOf(8, 1, 2))
	short.Claims = nil
	wantAnswer(t, table.Report(now, short), false, 1, 2)
}

func TestFullTableIsIncomplete(t *testing.T) {
	var table Table
	now := time.Unix(1, 0)
	for range 2 * TTL / Interval {
		now = now.Add(Interval)
		for agent := range uint64(maxSets + 1) {
			table.Report(now, reportOf(agent+1, agent+10))
		}
	}
	if wantAnswer(t, table.Report(now, reportOf(0)), false); len(table.sets) != maxSets {
		t.Errorf("got %d sets, want %d", len(table.sets), maxSets)
	}
}
