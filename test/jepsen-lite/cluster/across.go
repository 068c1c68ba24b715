package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// across is the theorem across a restore: nobody admits on a lease of the cluster that was lost
// once the one that took its place grants of the same limit, if that limit waits. Times are of the
// nodes' clock; what processes recorded by clocks of their own is left out.
type across struct {
	clock  string
	limits map[uint64]limitName // of one cluster, by serial number
	leases map[uint64]limitName // of the first cluster
	// charges are the limits of the first cluster's direct decisions, of which decision is the latest.
	charges  map[decision][]limitName
	decision decision
	last     map[limitName]admitted
	first    map[limitName]int64 // grant of the second cluster
	// closed has the second cluster's limits that have waited. The trace checker decides which must.
	closed map[uint64]bool
	parted parting
	past   int64
}

// limitName is a limit, in both clusters.
type limitName struct{ budget, metric string }

// decision identifies a direct decision.
type decision struct {
	session, serial uint64
	item            int64
}

type admitted struct {
	at  int64
	who string
}

// crossing is what the check across a restore came to.
type crossing struct {
	limits   int   // of which both clusters granted
	outlived int64 // credits admitted on leases whose cluster was lost
	late     error // what breaks the theorem
}

// String says it in short.
func (c crossing) String() string {
	return fmt.Sprintf("%d credits admitted after the loss; %d limits granted of after that",
		c.outlived, c.limits)
}

// checkAcross judges the files of two clusters, of which the first was lost at parted.
func checkAcross(first, second []string, parted parting) (found crossing, err error) {
	a := across{limits: map[uint64]limitName{}, leases: map[uint64]limitName{},
		charges: map[decision][]limitName{}, closed: map[uint64]bool{},
		last: map[limitName]admitted{}, first: map[limitName]int64{}, parted: parted}
	err = errors.Join(tracefile.Walk(first, trace.RoleNode, a.lend),
		tracefile.Walk(first, trace.RoleFleet, a.admit))
	a.limits = map[uint64]limitName{}
	err = errors.Join(err, tracefile.Walk(second, trace.RoleNode, a.grant))
	if err != nil {
		return found, err
	}
	found.outlived = a.past
	for limit, at := range a.first {
		old, ok := a.last[limit]
		if !ok {
			continue
		}
		found.limits++
		if old.at >= at {
			found.late = errors.Join(found.late, fmt.Errorf("cluster: %s admitted on a lease of the "+
				"lost cluster at %d; the one in its place granted %s of budget %q at %d",
				old.who, old.at, limit.metric, limit.budget, at))
		}
	}
	return found, nil
}

// lend notes which limit a lease of the first cluster is of.
func (a *across) lend(header, e *trace.Event) {
	a.clock = header.Clock
	switch e.Kind {
	case trace.KindLimit:
		a.limits[e.Limit] = limitName{e.Budget, e.Metric}
	case trace.KindGrant:
		a.leases[e.Lease] = a.limits[e.Limit]
	case trace.KindBatch:
		a.decision = decision{e.Session, e.Serial, 0}
	case trace.KindCharge:
		a.decision.item = e.Item
		if limit := a.limits[e.Limit]; e.Amount > 0 && !slices.Contains(a.charges[a.decision], limit) {
			a.charges[a.decision] = append(a.charges[a.decision], limit)
		}
	}
}

// admit notes the last admission of a limit, and, of slots, the last that was held until then.
func (a *across) admit(header, e *trace.Event) {
	at, limits := e.Last, []limitName{a.leases[e.Lease]}
	if e.Kind == trace.KindPartsAdmit {
		limits[0] = a.limits[e.Limit]
	}
	switch {
	case header.Clock != a.clock:
		return
	case e.Kind == trace.KindRelease:
		at = e.At
	case e.Kind == trace.KindBatchAdmit:
		at, limits = e.At, a.charges[decision{e.Session, e.Serial, e.Item}]
	case e.Kind != trace.KindAdmit && e.Kind != trace.KindPartsAdmit:
		return
	case at >= a.parted.lost:
		a.past += e.N
	}
	for _, limit := range limits {
		if at > a.last[limit].at {
			a.last[limit] = admitted{at, header.Recorder}
		}
	}
}

// grant notes the first grant of each limit of the second cluster that waits.
func (a *across) grant(_, e *trace.Event) {
	switch e.Kind {
	case trace.KindLimit:
		a.limits[e.Limit] = limitName{e.Budget, e.Metric}
		a.closed[e.Limit] = a.closed[e.Limit] || !e.OK
	case trace.KindGrant, trace.KindCharge, trace.KindParts:
		limit, waits := a.limits[e.Limit], a.parted.waitsForAll || a.closed[e.Limit]
		if at, ok := a.first[limit]; waits && e.Amount > 0 && (!ok || e.At < at) {
			a.first[limit] = e.At
		}
	}
}
