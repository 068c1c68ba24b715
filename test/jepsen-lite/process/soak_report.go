//go:build linux

package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

// What a soak leaves beside its result: a table for people, and all samples.
const (
	SoakFile    = "soak.txt"
	SamplesFile = "samples.json"
)

// longestPause is for how long a process of the fleet may wait for an admission, whatever is done
// to the cluster: an election, a retry, and room for a machine that is busy.
const longestPause = 5 * time.Second

// nodeName matches the processes of nodes, such as "n1-2 leads".
var nodeName = regexp.MustCompile(`^n\d`)

// spentCPU is the processors' time that this process and those that it started have taken.
func spentCPU() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		if syscall.Getrusage(who, &used) == nil {
			sum += time.Duration(used.Utime.Nano() + used.Stime.Nano())
		}
	}
	return sum
}

// checkSoak judges whether all levels were flat and nobody of the fleet had to wait for long, and
// writes the table.
func (s *stage) checkSoak() {
	if !s.o.Soak {
		return
	}
	rises, judged := s.levels.rises(), 0
	for _, r := range rises {
		if r.what == heapOf && nodeName.MatchString(r.process) &&
			s.out.into(r.fromAt) < clusterWarmUp {
			continue
		}
		if r.judged {
			judged++
		}
		if r.grows() {
			s.fail(judgeLevels, "%s of %s grows: %s, and then %s", r.what, r.process,
				inWords(r.what, r.from), inWords(r.what, r.to))
		}
	}
	s.out.figure(judgeLevels, "%d of %d levels lived for %s and are judged", judged, len(rises),
		judgedFrom)
	for _, f := range s.fleets {
		if f.told.Pause > longestPause {
			s.fail(judgePauses, "%s admitted nothing for %s until %s", f.name, f.told.Pause,
				s.out.into(f.told.PauseEnd))
		}
		s.out.figure(judgePauses, "%s %s", f.name, f.told.Pause.Round(time.Millisecond))
	}
	s.checkCallers()
	table := s.soakTable(rises)
	s.say("\n%s", table)
	err := os.WriteFile(filepath.Join(s.o.Out, SoakFile), []byte(table), 0o644)
	if err = errors.Join(err, s.writeSamples()); err != nil {
		s.fail(judgeHarness, "%v", err)
	}
}

// writeSamples writes all levels with their seconds into the campaign.
func (s *stage) writeSamples() error {
	s.levels.mu.Lock()
	defer s.levels.mu.Unlock()
	samples := map[string][][2]float64{}
	for of, series := range s.levels.series {
		name := of.process + " " + of.what
		for _, is := range series {
			samples[name] = append(samples[name], [2]float64{s.out.into(is.at).Seconds(), is.n})
		}
	}
	data, err := json.Marshal(samples)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.o.Out, SamplesFile), data, 0o644)
}

// soakTable has the levels of each life of a process, and what its callers noticed.
func (s *stage) soakTable(rises []rise) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	kinds := []string{memoryOf, heapOf, goroutinesOf, connectionsOf, filesOf, diskOf}
	fmt.Fprintf(w, "process\tlived\t%s\n", strings.Join(kinds, "\t"))
	for len(rises) > 0 {
		process := rises[0].process
		cells, lived := map[string]string{}, rises[0].lived
		for len(rises) > 0 && rises[0].process == process {
			r := rises[0]
			cells[r.what] = inWords(r.what, r.from) + " > " + inWords(r.what, r.to)
			rises = rises[1:]
		}
		fmt.Fprintf(w, "%s\t%s", process, lived.Round(time.Second))
		for _, kind := range kinds {
			fmt.Fprintf(w, "\t%s", cells[kind])
		}
		fmt.Fprintln(w)
	}
	fmt.Fprint(w, "\nfleet\tlongest pause\toperations\tnot admitted\n")
	for _, f := range s.fleets {
		var refused []string
		for _, why := range slices.Sorted(maps.Keys(f.told.Refused)) {
			refused = append(refused, fmt.Sprintf("%d %s", f.told.Refused[why], why))
		}
		fmt.Fprintf(w, "%s\t%.2f s\t%d\t%s\n", f.name, f.told.Pause.Seconds(), f.told.Offered,
			strings.Join(refused, ", "))
	}
	fmt.Fprint(w, "\ncaller\tslowest\toperations\tfailed\n")
	for _, c := range s.services.callers {
		fmt.Fprintf(w, "%s\t%.2f s\t%d\t%d\n", c.name, c.slowest.Seconds(), c.operations, c.failures)
	}
	process, bytes := s.levels.peakMemory()
	fmt.Fprintf(w, "\nhighest resident memory: %.0f MB, of %s\n", bytes/1e6, process)
	length := s.out.length
	fmt.Fprintf(w, "%.2f processors, on average of %s\n", s.cpu.Seconds()/length.Seconds(),
		length.Round(time.Second))
	_ = w.Flush() // a strings.Builder takes everything
	return b.String()
}

// peakMemory returns the highest sample of resident memory in bytes, and its process.
func (l *levels) peakMemory() (process string, bytes float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for of, series := range l.series {
		for _, s := range series {
			if of.what == memoryOf && s.n > bytes {
				process, bytes = of.process, s.n
			}
		}
	}
	return process, bytes
}

// inWords is a level with its unit.
func inWords(what string, n float64) string {
	if what == goroutinesOf || what == filesOf || what == connectionsOf {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.1f MiB", n/(1<<20))
}
