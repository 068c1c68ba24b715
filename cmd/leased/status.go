package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
)

func newStatus(endpoints string) *cobra.Command {
	var output format
	to := &target{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of each node",
		Long: `Request the status of every node. Each line is that node's own view, which may be stale:
a partitioned node reports its last known state.`,
		Args:              noArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return to.call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				views, err := askMembers(ctx, c, to.endpoints)
				if err != nil {
					return err
				}
				if output == formatJSON {
					return printJSON(cmd.OutOrStdout(), views)
				}
				return printStatus(cmd.OutOrStdout(), views)
			})
		},
	}
	to.addFlags(cmd, endpoints)
	output.addFlag(cmd)
	return cmd
}

// memberView is what one member says of itself, or why it says nothing.
type memberView struct {
	Endpoint    string `json:"endpoint"`
	Error       string `json:"error,omitempty"`
	refused     bool   // it answered, and said no more than an error
	Node        string `json:"node,omitempty"`
	State       string `json:"state,omitempty"`
	Leader      string `json:"leader,omitempty"`
	Term        uint64 `json:"term,omitempty"`
	Epoch       uint64 `json:"epoch,omitempty"`
	Applied     uint64 `json:"applied_index,omitempty"`
	ClusterTime int64  `json:"cluster_time_ns,omitempty"`
	// Partial says that this client may not read all budgets, and is told less.
	Partial bool `json:"partial,omitempty"`
	*Holdings
	Digest   string `json:"digest,omitempty"`
	DriftPPM int64  `json:"max_clock_drift_ppm,omitempty"`
	Version  string `json:"version,omitempty"`
	// Warnings are what is to be done about the member.
	Warnings []string `json:"warnings,omitempty"`

	Calendar *calendarView `json:"calendar,omitempty"`
	rulesView
}

// Holdings counts what a member has. They are left out of one that does not answer, or says less.
type Holdings struct {
	Sessions uint64 `json:"sessions"`
	Budgets  uint64 `json:"budgets"`
	Accounts uint64 `json:"accounts"`
}

// askMembers asks the endpoints, then the members that their answers name and that were not
// asked yet. It fails only if nobody answers.
func askMembers(ctx context.Context, c *client.Client, endpoints []string) ([]memberView, error) {
	views, members, err := ask(ctx, c, endpoints)
	if len(members) == 0 {
		return nil, err
	}
	for _, v := range views {
		delete(members, v.Node)
	}
	var others []string
	partial := slices.ContainsFunc(views, func(v memberView) bool { return v.Partial })
	for _, id := range slices.Sorted(maps.Keys(members)) {
		switch m := members[id]; {
		case m.APIAddress == "" && partial:
			views = append(views, memberView{Node: id, Partial: true, Error: notHeard(m)})
		case m.APIAddress == "":
			views = append(views, memberView{Node: id, Error: "its API address is not known"})
		case !slices.Contains(endpoints, m.APIAddress):
			others = append(others, m.APIAddress)
		}
	}
	more, _, _ := ask(ctx, c, others)
	views = append(views, more...)
	for i := range views {
		for id, m := range members { // who gave no answer, as others named it
			if views[i].Node == "" && views[i].Endpoint == m.APIAddress {
				views[i].Node = id
			}
		}
	}
	views = onceEach(views, members)
	slices.SortStableFunc(views, func(a, b memberView) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Endpoint, b.Endpoint))
	})
	return views, nil
}

// onceEach leaves out endpoints that say nothing of themselves, and at which the others name
// nobody, if there are as many members that nobody has reached: they are these, by an address that
// this client is not told, or by another one.
func onceEach(views []memberView, members map[string]client.Member) []memberView {
	for _, refused := range []bool{true, false} {
		nameless := func(v memberView) bool {
			return v.Error != "" && v.Node == "" && v.refused == refused
		}
		var endpoints []memberView
		var silent, likely []int // likely: those that are up, or down, as the endpoints seem to be
		for i, v := range views {
			switch {
			case nameless(v):
				endpoints = append(endpoints, v)
			case v.Error == "" || v.Node == "":
			case members[v.Node].Alive == refused:
				likely = append(likely, i)
				fallthrough
			default:
				silent = append(silent, i)
			}
		}
		if len(likely) >= len(endpoints) {
			silent = likely
		}
		if len(endpoints) == 0 || len(silent) < len(endpoints) {
			continue
		}
		for _, i := range silent {
			views[i].meet(endpoints, len(silent) == 1)
		}
		views = slices.DeleteFunc(views, nameless)
	}
	return views
}

// meet tells of endpoints that may be this member's: the first one surely is if it is alone.
func (v *memberView) meet(endpoints []memberView, alone bool) {
	switch {
	case v.Endpoint != "":
	case alone:
		v.Endpoint, v.Error, v.Partial = endpoints[0].Endpoint, endpoints[0].Error, false
	default:
		for _, e := range endpoints {
			v.Error += "; could not identify the node at " + e.Endpoint
		}
	}
}

// notHeard says what the others know of a member whose address this client is not told.
func notHeard(m client.Member) string {
	seen := "down"
	if m.Alive {
		seen = "up"
	}
	return "is " + seen + ", according to the other nodes: add its address to --endpoints for details"
}

// ask asks the nodes at endpoints, all at once. It returns a view of each, all members that they
// named by id, and the last error.
func ask(ctx context.Context, c *client.Client, endpoints []string,
) (views []memberView, members map[string]client.Member, err error) {
	statuses := make([]client.NodeStatus, len(endpoints))
	errs := make([]error, len(endpoints))
	var asking sync.WaitGroup
	for i, endpoint := range endpoints {
		asking.Go(func() { statuses[i], errs[i] = c.Status(ctx, endpoint) })
	}
	asking.Wait()
	members = map[string]client.Member{}
	views = make([]memberView, len(endpoints))
	for i, s := range statuses {
		if errs[i] != nil {
			err = errs[i]
			views[i] = memberView{Endpoint: endpoints[i], Error: oneLine(err),
				refused: !errors.Is(err, client.ErrUnavailable)}
			continue
		}
		for _, m := range s.Members {
			if m.Refused != "" {
				continue
			}
			m.APIAddress = cmp.Or(m.APIAddress, members[m.ID].APIAddress)
			members[m.ID] = m
		}
		views[i] = memberView{
			Endpoint: endpoints[i], Node: s.Node, State: s.State, Leader: s.Leader,
			Term: s.Term, Epoch: s.Epoch, Applied: s.AppliedIndex,
			ClusterTime: int64(s.ClusterTime), Partial: s.Partial,
			Digest: s.Digest, DriftPPM: s.DriftPPM,
			Version: s.Version, Calendar: calendarOf(s.Calendar), rulesView: rulesOf(s),
			Warnings: s.Warnings,
		}
		if !s.Partial {
			views[i].Holdings = &Holdings{s.Sessions, s.Budgets, s.Accounts}
		}
	}
	return views, members, err
}

// printStatus writes a line per member.
func printStatus(out io.Writer, views []memberView) error {
	rows := [][]string{{
		"NODE", "API", "STATE", "LEADER", "TERM", "EPOCH", "APPLIED", "CLUSTER TIME", "SESSIONS",
	}}
	var lines []string
	for _, v := range views {
		if v.Error != "" {
			row := []string{cmp.Or(v.Node, "?"), cmp.Or(v.Endpoint, "?"), "no response"}
			if v.Partial {
				row[2] = "not queried"
			}
			rows = append(rows, append(row, make([]string, len(rows[0])-len(row))...))
			lines = append(lines, cmp.Or(v.Endpoint, v.Node)+": "+cause(v.Error))
			continue
		}
		sessions := "-"
		if v.Holdings != nil {
			sessions = strconv.FormatUint(v.Sessions, 10)
		}
		rows = append(rows, []string{
			v.Node, v.Endpoint, v.State, cmp.Or(v.Leader, "none"),
			strconv.FormatUint(v.Term, 10), strconv.FormatUint(v.Epoch, 10),
			strconv.FormatUint(v.Applied, 10),
			time.Duration(v.ClusterTime).Round(time.Millisecond).String(),
			sessions,
		})
	}
	if err := printTable(out, rows); err != nil {
		return err
	}
	if calendar := newest(views); calendar != nil {
		lines = append(lines, calendar.String())
	}
	rules := map[string]rulesView{}
	for _, v := range views {
		if v.Error == "" {
			rules[v.Node] = v.rulesView
		}
	}
	lines = append(lines, rulesLine(rules)...)
	for _, v := range views {
		for _, warning := range v.Warnings {
			lines = append(lines, "WARNING: "+v.Node+": "+warning)
		}
	}
	lines = append(lines, "Each line is that node's own view, which may be stale. Cluster time is "+
		"the time of the last log entry.")
	return printLines(out, lines...)
}
