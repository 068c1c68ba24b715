// Package nodestatus collects the status of a cluster's nodes, for the commands status, doctor and
// top. Its types are the JSON output of those commands.
package nodestatus

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// StateRemoved is the state of a node that is no longer a member.
const StateRemoved = "removed"

// Node is one node's own status, or the error that prevented reading it.
type Node struct {
	Endpoint    string `json:"endpoint"`
	Error       string `json:"error,omitempty"`
	refused     bool   // the node responded, but with an error
	Node        string `json:"node,omitempty"`
	State       string `json:"state,omitempty"`
	Leader      string `json:"leader,omitempty"`
	Term        uint64 `json:"term,omitempty"`
	Epoch       uint64 `json:"epoch,omitempty"`
	Applied     uint64 `json:"applied_index,omitempty"`
	ClusterTime int64  `json:"cluster_time_ns,omitempty"`
	// OtherCluster is set with Error if the node runs, but belongs to another cluster than the node
	// that responded first.
	OtherCluster bool `json:"other_cluster,omitempty"`
	// Partial is set if the client lacks the read permission on some budgets, and so gets less detail.
	Partial bool `json:"partial,omitempty"`
	*Counts
	Digest   string `json:"digest,omitempty"`
	DriftPPM int64  `json:"max_clock_drift_ppm,omitempty"`
	Version  string `json:"version,omitempty"`
	// Warnings are problems that need operator action.
	Warnings []string `json:"warnings,omitempty"`

	Calendar *Calendar `json:"calendar,omitempty"`
	Versions
}

// Failed returns the Node for an endpoint whose request failed with err.
func Failed(endpoint string, err error) Node {
	var cause interface{ OtherCluster() bool }
	other := errors.As(err, &cause) && cause.OtherCluster()
	return Node{Endpoint: endpoint, Error: display.OneLine(err), OtherCluster: other,
		refused: other || !errors.Is(err, admin.ErrUnavailable)}
}

// Counts are the sizes of a node's state. A failed or partial status has none.
type Counts struct {
	Sessions uint64 `json:"sessions"`
	Budgets  uint64 `json:"budgets"`
	Accounts uint64 `json:"accounts"`
}

// Collect queries the endpoints, and then the other members that their responses name. It fails
// only if no node responds.
func Collect(ctx context.Context, c *admin.Client, endpoints []string) ([]Node, error) {
	nodes, members, err := query(ctx, c, endpoints)
	if len(members) == 0 {
		return nil, err
	}
	for _, n := range nodes {
		delete(members, n.Node)
	}
	var others []string
	partial := slices.ContainsFunc(nodes, func(n Node) bool { return n.Partial })
	for _, id := range slices.Sorted(maps.Keys(members)) {
		switch m := members[id]; {
		case m.APIAddress == "" && partial:
			nodes = append(nodes, Node{Node: id, Partial: true, Error: notQueried(m)})
		case m.APIAddress == "":
			nodes = append(nodes, Node{Node: id, Error: "its API address is not known"})
		case !slices.Contains(endpoints, m.APIAddress):
			others = append(others, m.APIAddress)
		}
	}
	more, _, _ := query(ctx, c, others)
	nodes = append(nodes, more...)
	for i := range nodes {
		for id, m := range members { // the other nodes know the ID of one that did not respond
			if nodes[i].Node == "" && nodes[i].Endpoint == m.APIAddress {
				nodes[i].Node = id
			}
		}
	}
	nodes = deduplicate(nodes, members)
	slices.SortStableFunc(nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Endpoint, b.Endpoint))
	})
	return nodes, nil
}

// deduplicate merges failed endpoints of unknown identity into unreached members, if there are at
// least as many of those. They are the same nodes, under a hidden or different address.
func deduplicate(nodes []Node, members map[string]admin.Member) []Node {
	for _, refused := range []bool{true, false} {
		unidentified := func(n Node) bool {
			return n.Error != "" && n.Node == "" && n.refused == refused
		}
		var endpoints []Node
		var unreached, likely []int // likely: those that are up, or down, as the endpoints seem to be
		for i, n := range nodes {
			switch {
			case unidentified(n):
				endpoints = append(endpoints, n)
			case n.Error == "" || n.Node == "":
			case members[n.Node].Alive == refused:
				likely = append(likely, i)
				fallthrough
			default:
				unreached = append(unreached, i)
			}
		}
		if len(likely) >= len(endpoints) {
			unreached = likely
		}
		if len(endpoints) == 0 || len(unreached) < len(endpoints) {
			continue
		}
		for _, i := range unreached {
			nodes[i].merge(endpoints, len(unreached) == 1)
		}
		nodes = slices.DeleteFunc(nodes, unidentified)
	}
	return nodes
}

// merge records the endpoints that may belong to n. If n is the only candidate, the first one does.
func (n *Node) merge(endpoints []Node, only bool) {
	switch {
	case n.Endpoint != "":
	case only:
		n.Endpoint, n.Error, n.Partial = endpoints[0].Endpoint, endpoints[0].Error, false
		n.OtherCluster = endpoints[0].OtherCluster
	default:
		for _, e := range endpoints {
			n.Error += "; could not identify the node at " + e.Endpoint
		}
	}
}

// notQueried describes a member whose address is hidden from this client.
func notQueried(m admin.Member) string {
	seen := "down"
	if m.Alive {
		seen = "up"
	}
	return "is " + seen + ", according to the other nodes: add its address to --endpoints for details"
}

// query requests the status of all endpoints concurrently. It returns a Node for each, the members
// that they named by ID, and the last error.
func query(ctx context.Context, c *admin.Client, endpoints []string,
) (nodes []Node, members map[string]admin.Member, err error) {
	statuses := make([]admin.NodeStatus, len(endpoints))
	errs := make([]error, len(endpoints))
	var requests sync.WaitGroup
	for i, endpoint := range endpoints {
		requests.Go(func() { statuses[i], errs[i] = c.Status(ctx, endpoint) })
	}
	requests.Wait()
	members = map[string]admin.Member{}
	nodes = make([]Node, len(endpoints))
	for i, s := range statuses {
		if errs[i] != nil {
			err = errs[i]
			nodes[i] = Failed(endpoints[i], err)
			continue
		}
		for _, m := range s.Members {
			if m.Refused != "" {
				continue
			}
			m.APIAddress = cmp.Or(m.APIAddress, members[m.ID].APIAddress)
			members[m.ID] = m
		}
		nodes[i] = Node{
			Endpoint: endpoints[i], Node: s.Node, State: s.State, Leader: s.Leader,
			Term: s.Term, Epoch: s.Epoch, Applied: s.AppliedIndex,
			ClusterTime: int64(s.ClusterTime), Partial: s.Partial,
			Digest: s.Digest, DriftPPM: s.DriftPPM,
			Version: s.Version, Calendar: CalendarOf(s.Calendar), Versions: VersionsOf(s),
			Warnings: s.Warnings,
		}
		if !s.Partial {
			nodes[i].Counts = &Counts{s.Sessions, s.Budgets, s.Accounts}
		}
	}
	return nodes, members, err
}

// Cause returns Error, reduced to the dial error if it is a gRPC connection failure.
func (n Node) Cause() string {
	if n.OtherCluster {
		return "the node is running, but belongs to another cluster"
	}
	if i := strings.LastIndex(n.Error, "dial tcp "); i >= 0 {
		return n.Error[i:]
	}
	return n.Error
}

// Overview returns the overview document of the node at endpoint, decoded and raw. A non-empty
// filter selects budgets, keys and holders by name.
func Overview(
	ctx context.Context, c *admin.Client, endpoint, filter string,
) (*overview.Document, json.RawMessage, error) {
	raw, err := c.Overview(ctx, endpoint, filter)
	if err != nil {
		return nil, nil, err
	}
	d := &overview.Document{}
	if err := json.Unmarshal(raw, d); err != nil {
		return nil, nil, fmt.Errorf("cannot parse the response from %s: %w", endpoint, err)
	}
	return d, raw, nil
}
