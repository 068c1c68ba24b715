package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/overview"
)

// What the doctor finds too much.
const (
	// slowDisk is a median of synced writes that every request for credits feels: it waits for two.
	slowDisk = 25 * time.Millisecond
	// stalledDisk is a write that is as long as a leader may be silent before others take its place.
	stalledDisk = 400 * time.Millisecond
	// wrongClock is how far wall clocks may be apart. Only windows that follow the calendar, and the
	// ends of certificates, depend on them.
	wrongClock = 2 * time.Second
	// farBehind is how many entries more another node has applied than one that keeps up: a busy
	// cluster writes a few hundred while the nodes are asked.
	farBehind = 1000
	// restless is how many changes of the leader within restlessFor are more than a restart of all.
	restless    = 5
	restlessFor = 10 * time.Minute
)

// patient is a node with what it says of itself.
type patient struct {
	memberView
	shown *overview.Document // nil: it says nothing
	ahead time.Duration      // by how much its wall clock is ahead of this machine's
	guess time.Duration      // how wrong ahead may be
}

// examineCluster asks every node, and returns what there is to say.
func examineCluster(ctx context.Context, c *client.Client, to *target) ([]check, error) {
	views, err := askMembers(ctx, c, to.endpoints)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(views, func(v memberView) bool { return v.Partial }) {
		return nil, failf(exitNotAllowed,
			"not allowed: diagnosing nodes requires the read permission on all budgets")
	}
	patients := make([]patient, len(views))
	var asking sync.WaitGroup
	for i, v := range views {
		patients[i].memberView = v
		if v.Error != "" {
			continue
		}
		asking.Go(func() {
			p, began := &patients[i], time.Now()
			d, _, err := overviewOf(ctx, c, v.Endpoint, "")
			if err != nil {
				return // an older release, which says less
			}
			p.shown, p.guess = d, time.Since(began)
			p.ahead = time.UnixMilli(d.WallMS).Sub(began.Add(p.guess / 2))
		})
	}
	asking.Wait()
	return checkCluster(patients, to.tlsDir), nil
}

func checkCluster(patients []patient, tlsDir string) []check {
	return slices.Concat(checkNodes(patients), checkQuorum(patients), checkLogs(patients),
		checkReplicas(patients), checkVersions(patients), checkClocks(patients), checkDisks(patients),
		checkFreeSpace(patients), checkBooks(patients), checkTLS(patients, tlsDir))
}

func checkNodes(patients []patient) (checks []check) {
	for _, p := range patients {
		switch {
		case p.Error != "":
			checks = append(checks, found("nodes", p.Node, "does not respond at "+
				cmp.Or(p.Endpoint, "any address")+" ("+cause(p.Error)+")",
				"start the node, or open its port to this machine; remove it if it is permanently lost"))
		case p.State == stateRemoved:
			checks = append(checks, found("nodes", p.Node, "was removed but is still running",
				"stop the node; it can rejoin with an empty data directory"))
		}
	}
	if len(checks) == 0 {
		return []check{well("nodes", counted(len(patients), "node")+" responded")}
	}
	return checks
}

// cause returns the last part of an error of gRPC, which says what happened. Others stay whole.
func cause(text string) string {
	if i := strings.LastIndex(text, "dial tcp "); i >= 0 {
		text = strings.TrimSuffix(text[i:], `"`)
	}
	return text
}

// checkQuorum asks the leader who is there, or else whoever is.
func checkQuorum(patients []patient) (checks []check) {
	var d *overview.Document
	impaired := 0
	for _, p := range patients {
		if p.Error != "" || slices.ContainsFunc(p.conditions(), isCritical) {
			impaired++
		}
		if p.shown != nil && (d == nil || p.shown.Node == p.shown.Leader) {
			d = p.shown
		}
	}
	if d == nil {
		return []check{found("quorum", "", "no node reports the cluster's health",
			"upgrade the nodes to this release")}
	}
	if len(d.Conditions) > 0 { // they are findings of other checks
		d = new(*d)
		d.JudgeQuorum()
	}
	switch {
	case d.Health == overview.HealthOK && impaired == 0:
		checks = append(checks, well("quorum", d.Summary))
	case d.Health == overview.HealthOK: // another check names the impaired node
	case d.Health == overview.HealthAtRisk:
		checks = append(checks, found("quorum", "", strings.TrimSuffix(d.Summary, "."),
			"start the nodes that are down, or add one with 'leased serve --join'"))
	default:
		checks = append(checks, found("quorum", "", strings.TrimSuffix(d.Summary, "."),
			"start nodes until a majority is up, and check their logs"))
	}
	for _, m := range d.Members {
		if m.Refused != "" {
			checks = append(checks, found("quorum", m.ID, "was refused by the cluster: "+m.Refused,
				"fix the node's configuration, or stop it"))
		}
	}
	changes := 0
	for _, l := range d.Leaders {
		if l.Leader != "" && l.BeganAgoMS < restlessFor.Milliseconds() {
			changes++
		}
	}
	if changes >= restless {
		checks = append(checks, found("quorum", "", fmt.Sprintf("the leader changed %d times in %s",
			changes, restlessFor), "check for slow disks, an overloaded host or network problems"))
	}
	return checks
}

// checkLogs finds nodes that lag behind the others, as one does for a while that has just started.
func checkLogs(patients []patient) (checks []check) {
	latest := uint64(0)
	for _, p := range patients {
		latest = max(latest, p.Applied)
	}
	for _, p := range patients {
		if p.Error == "" && p.State != stateRemoved && p.Applied+farBehind < latest {
			checks = append(checks, found("log", p.Node,
				fmt.Sprintf("is %d log entries behind the other nodes", latest-p.Applied),
				"do not stop another node until it has caught up; if it does not, check its disk and CPU"))
		}
	}
	if len(checks) == 0 {
		return []check{well("log", "all nodes are up to date")}
	}
	return checks
}

func checkVersions(patients []patient) []check {
	by, rules := map[string][]string{}, map[string]rulesView{}
	for _, p := range patients {
		if p.Error == "" {
			by[p.Version] = append(by[p.Version], p.Node)
			rules[p.Node] = p.rulesView
		}
	}
	if len(by) > 1 {
		var parts []string
		for _, version := range slices.Sorted(maps.Keys(by)) {
			parts = append(parts, strings.Join(by[version], ", ")+" with "+version)
		}
		return []check{found("versions", "",
			"the nodes run different releases: "+strings.Join(parts, "; "),
			"upgrade the older nodes")}
	}
	return []check{well("versions", strings.Join(rulesLine(rules), " "))}
}

func checkClocks(patients []patient) (checks []check) {
	var ahead []time.Duration
	for _, p := range patients {
		if p.shown != nil {
			ahead = append(ahead, p.ahead)
		}
	}
	if len(ahead) == 0 {
		return nil
	}
	slices.Sort(ahead)
	middle := ahead[len(ahead)/2]
	for _, p := range patients {
		if p.shown == nil {
			continue
		}
		if off := p.ahead - middle; off.Abs() > wrongClock+p.guess {
			checks = append(checks, found("clocks", p.Node, fmt.Sprintf(
				"its wall clock differs from the other nodes' by %s", off.Abs().Round(time.Second)),
				"set the clock and synchronize it with NTP"))
		}
		for _, m := range p.shown.Members {
			if bound := float64(p.DriftPPM) / 2; m.DriftPPM > bound || m.DriftPPM < -bound {
				checks = append(checks, found("clocks", m.ID, fmt.Sprintf(
					"its clock runs %.0f ppm faster than the clock of %s; the maximum drift is %d ppm",
					m.DriftPPM, p.Node, p.DriftPPM), "replace the host: the rate limits depend on its clock"))
			}
		}
	}
	if middle.Abs() > wrongClock+patients[0].guess {
		checks = append(checks, found("clocks", "", fmt.Sprintf(
			"this machine's wall clock differs from the nodes' by %s", middle.Abs().Round(time.Second)),
			"set the clock and synchronize it with NTP"))
	}
	if len(checks) == 0 {
		return []check{well("clocks", "the nodes' clocks agree")}
	}
	return checks
}

func checkDisks(patients []patient) []check {
	checks := reported(patients, "disk")
	slowest := 0.0
	for _, p := range patients {
		if p.shown == nil || p.shown.Disk.Writes == 0 {
			continue
		}
		d := p.shown.Disk
		slowest = max(slowest, d.MedianMS)
		if c := slow(ms(d.MedianMS), ms(d.WorstMS)); c != "" {
			checks = append(checks, found("disk", p.Node, c, diskFix))
		}
	}
	if len(checks) == 0 {
		return []check{well("disk", fmt.Sprintf("a synced write takes %.1f ms on the slowest node",
			slowest))}
	}
	return checks
}

// checkBooks tells which nodes have credits that were granted, and are neither spent, returned,
// expired nor out.
func checkBooks(patients []patient) (checks []check) {
	for _, p := range patients {
		if p.shown != nil && p.shown.Unaccounted != 0 {
			checks = append(checks, found("books", p.Node, fmt.Sprintf(
				"%d credits are not accounted for", p.shown.Unaccounted),
				"keep the node's data directory, report a bug, and replace the node"))
		}
	}
	if len(checks) == 0 {
		return []check{well("books", "every credit is accounted for")}
	}
	return checks
}

const diskFix = "put --data-dir on a dedicated or faster disk"

func ms(n float64) time.Duration { return time.Duration(n * float64(time.Millisecond)) }

// slow says what is wrong with a disk by how long synced writes took; empty: nothing.
func slow(median, worst time.Duration) string {
	switch {
	case median > slowDisk:
		return fmt.Sprintf("a synced write takes %s; the recommended maximum is %s",
			median.Round(time.Millisecond), slowDisk)
	case worst > stalledDisk:
		return fmt.Sprintf("a synced write took %s; followers replace a leader that stalls for %s",
			worst.Round(time.Millisecond), stalledDisk)
	}
	return ""
}
