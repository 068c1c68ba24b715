//go:build linux && nightly

// Package abuse measures what a program gets while another one misbehaves: three nodes, the one and
// the other are processes of their own.
package abuse

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

var (
	duration = flag.Duration("abuse.duration", 20*time.Second, "how long each program misbehaves")
	leased   = flag.String("abuse.leased", "", "the binary to measure; empty: that of this tree")
	only     = flag.String("abuse.only", "", "programs to run, separated by commas; empty: all")
)

// What the others are promised.
const (
	leastSuccess = 99.9 // of their calls, in percent
	// mostSlower is by how much the p99 of a usual second of theirs may grow over that of a cluster on
	// the same machine that is left in peace.
	mostSlower = 2.0
)

func TestMain(m *testing.M) {
	if name := os.Getenv(programEnv); name != "" {
		if err := misbehave(name, strings.Split(os.Getenv(endpointsEnv), ",")); err != nil {
			fmt.Fprintln(os.Stderr, name+":", err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// TestAbuse prints a row for each program that misbehaves: what one that does not got meanwhile,
// the memory of the largest node, and the part of a processor that the busiest one took.
func TestAbuse(t *testing.T) {
	inPeace := startCluster(t, alone)
	machine := watchMachine(t)
	peaceful := startGood(t, inPeace, machine, false)
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "program\tsuccess\tp99\tin peace\tworst second\tin peace\tnew limiter\t"+
		"memory\tmost\tprocessor\tleft out")
	played := 0
	for _, p := range programs {
		if *only != "" && !strings.Contains(","+*only+",", ","+p.name+",") {
			continue
		}
		played++
		t.Run(p.name, func(t *testing.T) {
			c := startCluster(t, p.on)
			good := startGood(t, c, machine, p.on == shared)
			good.measure(warmUp)
			small, worked := c.memory(), c.processorTime()
			abused := side{good, c.startProgram(t, p.name)}
			atATime := 1
			if p.on == shared { // whoever pauses leaves credits to others
				atATime = turns()
			}
			during, calmly := takeTurns(atATime, abused,
				side{peaceful, inPeace.startProgram(t, calmProgram)})
			busiest := time.Duration(0)
			for i, now := range c.processorTime() {
				busiest = max(busiest, now-worked[i])
			}
			abused.program.may.Store(true)
			opened := c.openLimiter()
			fmt.Fprintf(w, "%s\t%.2f %%\t%s\t%s\t%s\t%s\t%s\t%d MB\t%d MB\t%d %%\t%d %%\n", p.does,
				during.success(), during.p99(), calmly.p99(), during.worst(),
				calmly.worst(), opened.Round(time.Millisecond),
				small>>20, c.most.Load()>>20, 100*busiest / *duration, 100*during.still/during.all)
			if got := during.success(); got < leastSuccess {
				t.Errorf("%.2f %% of the others' calls succeed, want %.1f %%", got, leastSuccess)
			}
			if during.p99() > time.Duration(mostSlower*float64(calmly.p99())) {
				t.Errorf("the others' p99 is %s, and %s in peace", during.p99(), calmly.p99())
			}
			if most := c.most.Load() - small; most > p.memory {
				t.Errorf("a node has taken %d MB, at most %d", most>>20, p.memory>>20)
			}
		})
	}
	if played == 0 {
		t.Fatalf("-abuse.only=%q names no program; several are separated by commas", *only)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	t.Logf("each for %s:\n%s", *duration, table.String())
}

const (
	// warmUp is how long a cluster serves before anybody misbehaves: for more than a window.
	warmUp = 6 * time.Second
	// turn is how long a side is measured at a time.
	turn = time.Second
)

// side is a program that does not misbehave, and one that runs beside it.
type side struct {
	good    *good
	program *process
}

// turns returns how many turns each side has.
func turns() int { return int((*duration + turn - 1) / turn) }

// takeTurns measures two sides by turns, some at a time. So each has the machine to itself, and
// what a disk or a neighbor does to one it does to the other.
func takeTurns(atATime int, a, b side) (ofA, ofB calls) {
	for range turns() / atATime {
		for _, now := range []struct {
			side, other side
			calls       *calls
		}{{a, b, &ofA}, {b, a, &ofB}} {
			now.other.program.may.Store(false)
			now.side.program.may.Store(true)
			for range atATime {
				now.calls.add(now.side.good.measure(turn))
			}
		}
	}
	return ofA, ofB
}
