package rpc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/wire"
)

// lineage is what the headers of a response say of a cluster's restores and recoveries.
type lineage struct {
	cluster string
	before  string // the cluster that it was restored or recovered from, if any
	// root is the original cluster, and since the time of the latest restore or recovery, in Unix
	// milliseconds. Both are zero if there was none at cluster version 9 or later.
	root  string
	since int64
}

func lineageOf(header metadata.MD) lineage {
	first := func(key string) string {
		if values := header.Get(key); len(values) > 0 {
			return values[0]
		}
		return ""
	}
	l := lineage{cluster: first(wire.ClusterHeader), before: first(wire.ClusterBeforeHeader)}
	root, since, _ := strings.Cut(first(wire.ClusterLineageHeader), " ")
	if millis, err := strconv.ParseInt(since, 10, 64); err == nil {
		l.root, l.since = root, millis
	}
	return l
}

// succeeds reports whether l is a successor of own: its direct one, or any later cluster of the
// same lineage. An earlier one was created without regard to the leases of own. One without a root
// may issue the session IDs of own again, unless it is the direct successor.
func (l lineage) succeeds(own lineage) bool {
	if own.cluster == "" || l.cluster == "" || l.cluster == own.cluster || l.cluster == own.before {
		return false
	}
	return l.before == own.cluster || l.root != "" && l.since > own.since && l.isRelatedTo(own)
}

func (l lineage) isRelatedTo(other lineage) bool {
	return slices.ContainsFunc([]string{l.cluster, l.before, l.root}, func(id string) bool {
		return id != "" && (id == other.cluster || id == other.before || id == other.root)
	})
}

// whyIgnoredBy tells the operator why a client of own does not use l, and what to do.
func (l lineage) whyIgnoredBy(own lineage) string {
	why := "was not restored or recovered from it: correct the endpoints, restore a backup there, " +
		"or restart this program to use that cluster"
	undated := l.before != "" && l.root == ""
	switch {
	case l.succeeds(own):
		why = "the client follows only once its own is gone: stop the old nodes, or correct the " +
			"endpoints if this is a rehearsal"
	case l.cluster == own.before, own.succeeds(l) && !undated:
		why = "is older than the client's: stop its nodes, because both can grant the same budgets, " +
			"or restart this program with the right endpoints if the client's is a rehearsal"
	case l.isRelatedTo(own):
		why = "is not known to be a later restore or recovery: correct the endpoints, or restart " +
			"this program to use that cluster"
	}
	return fmt.Sprintf("the client belongs to cluster %.8s, and ignores cluster %.8s, which %s",
		own.cluster, l.cluster, why)
}

// ignoredLogInterval is the least time between two warnings about ignored clusters.
const ignoredLogInterval = 10 * time.Second

// ignoredCluster is the latest cluster that has responded, and that the client does not use.
type ignoredCluster struct {
	cluster, why string
	logged       string // the why of the latest warning
	loggedAt     time.Time
}

// noteIgnored records and logs why the client ignores an endpoint, if that is of another cluster.
func (c *Cluster) noteIgnored(endpoint string, other lineage) {
	i := &c.identity
	i.mu.Lock()
	if other.cluster == "" || other.cluster == i.cluster {
		i.mu.Unlock()
		return
	}
	why, last := other.whyIgnoredBy(i.lineage), &i.ignored
	last.cluster, last.why = other.cluster, why
	due := why != last.logged && time.Since(last.loggedAt) >= ignoredLogInterval
	if due {
		last.logged, last.loggedAt = why, time.Now()
	}
	i.mu.Unlock()
	if due {
		c.log.Warn("endpoint belongs to another cluster", "endpoint", endpoint, "reason", why)
	}
}

// explain adds to a node's refusal why the client does not use that node's cluster.
func (i *identity) explain(refusal error) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if named := wire.InfoOf(refusal).GetMetadata()[wire.ClusterHeader]; named == "" ||
		named != i.ignored.cluster {
		return refusal
	}
	return fmt.Errorf("%w; %s", refusal, i.ignored.why)
}
