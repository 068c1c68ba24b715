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
		return nil, failf(exitNotAllowed, "this client may not read all budgets, so it is not told what "+
			"is wrong with nodes")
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
			checks = append(checks, found("nodes", p.Node, "does not answer at "+
				cmp.Or(p.Endpoint, "any address")+" ("+cause(p.Error)+")",
				"start it, or open the port to this machine; one that is gone for good can be removed"))
		case p.State == stateRemoved:
			checks = append(checks, found("nodes", p.Node, "was removed and still runs",
				"stop it; with an empty data directory it may join again"))
		}
	}
	if len(checks) == 0 {
		return []check{well("nodes", counted(len(patients), "node")+" answered")}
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
		return []check{found("quorum", "", "no node says how the cluster is",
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
			"start nodes until a majority is up, and see their logs"))
	}
	for _, m := range d.Members {
		if m.Refused != "" {
			checks = append(checks, found("quorum", m.ID, "takes no part: "+m.Refused,
				"correct it, or stop it"))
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
			changes, restlessFor), "look for slow disks, a busy host or a bad network"))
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
				fmt.Sprintf("lacks %d entries that others have applied", latest-p.Applied),
				"stop no other node before it has caught up; if it does not, see its disk and processors"))
		}
	}
	if len(checks) == 0 {
		return []check{well("log", "every node keeps up")}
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
		return []check{found("versions", "", "different releases run: "+strings.Join(parts, "; "),
			"upgrade the older ones")}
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
				"its wall clock is %s off the other nodes'", off.Abs().Round(time.Second)),
				"set it, and let NTP keep it"))
		}
		for _, m := range p.shown.Members {
			if bound := float64(p.DriftPPM) / 2; m.DriftPPM > bound || m.DriftPPM < -bound {
				checks = append(checks, found("clocks", m.ID, fmt.Sprintf(
					"its clock runs %.0f ppm faster than that of %s, and %d ppm are the most",
					m.DriftPPM, p.Node, p.DriftPPM), "replace the host: the limits rest on its clock"))
			}
		}
	}
	if middle.Abs() > wrongClock+patients[0].guess {
		checks = append(checks, found("clocks", "", fmt.Sprintf(
			"this machine's wall clock is %s off the nodes'", middle.Abs().Round(time.Second)),
			"set it, and let NTP keep it"))
	}
	if len(checks) == 0 {
		return []check{well("clocks", "the nodes agree")}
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
		return []check{well("disk", fmt.Sprintf("a synced write takes %.1f ms at the slowest node",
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
				"keep its data directory, report it, and replace the node"))
		}
	}
	if len(checks) == 0 {
		return []check{well("books", "every credit is accounted for")}
	}
	return checks
}

const diskFix = "give --data-dir a disk of its own, or a faster one"

func ms(n float64) time.Duration { return time.Duration(n * float64(time.Millisecond)) }

// slow says what is wrong with a disk by how long synced writes took; empty: nothing.
func slow(median, worst time.Duration) string {
	switch {
	case median > slowDisk:
		return fmt.Sprintf("a synced write takes %s, and %s are the most that is good",
			median.Round(time.Millisecond), slowDisk)
	case worst > stalledDisk:
		return fmt.Sprintf("a synced write took %s, and others take a leader's place after %s",
			worst.Round(time.Millisecond), stalledDisk)
	}
	return ""
}
