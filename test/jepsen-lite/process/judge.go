//go:build linux

package process

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// judge checks the traces when all processes have ended, and completes the result.
func (s *stage) judge() error {
	if s.o.Alerts != "" {
		s.judgeFired()
		return nil
	}
	for i, r := range s.runs[:len(s.runs)-1] {
		next := s.runs[i+1]
		if err := tracefile.Split(r.dir, next.dir, next.name, next.first); err != nil {
			return err
		}
	}
	sums := map[string]int64{} // credits by recorder, in all runs
	var previous *records
	var gaps []gap
	var direct int64
	for _, r := range s.runs {
		report, err := s.checkTrace(r.dir)
		if err != nil {
			return err
		}
		direct += report.DirectAdmissions
		found, err := readRecords(r.dir)
		if err != nil {
			return err
		}
		for _, a := range found.admits {
			sums[a.recorder] += a.credits
			s.out.result.Admitted += a.credits
		}
		gaps = append(gaps, found.gaps(s.out.zero)...)
		if previous != nil {
			s.checkTakeover(previous, found)
		}
		previous = found
	}
	if Workloads[s.o.Workload].Direct && direct == 0 {
		s.fail(judgeTrace, "the workload has admitted nothing directly")
	}
	if took := s.out.result.Recoveries; len(took) > 0 {
		s.out.figure(judgeLiveness, "%d recoveries, the slowest in %.2f s", len(took),
			slices.Max(took).Seconds())
	}
	s.checkLedgers(sums)
	s.checkFailovers(gaps)
	s.checkSoak()
	s.out.conclude(map[string]bool{
		judgeFailover: s.o.Kills == 0,
		judgeTakeover: len(s.runs) == 1,
		judgeLevels:   !s.o.Soak,
		judgePauses:   !s.o.Soak,
		judgeAlerts:   true,
	})
	return nil
}

// checkTrace runs the trace checker on the files of one cluster. The verdict must be valid, even if
// processes were killed.
func (s *stage) checkTrace(dir string) (*twin.Report, error) {
	files, err := trace.Files(dir)
	if err != nil {
		return nil, err
	}
	report, err := twin.Check(files, twin.Options{Slack: twin.DefaultSlack})
	if err != nil {
		return nil, fmt.Errorf("process: check the trace: %w", err)
	}
	switch report.Verdict {
	case twin.Valid:
		s.out.figure(judgeTrace, "%d events in %d files, %d admissions", report.Events,
			report.Files, report.Admissions)
	case twin.Unknown:
		s.out.unsure(judgeTrace, "%s: %q", dir, report.Reasons)
	default:
		s.fail(judgeTrace, "%s: %v", dir, report.Violation)
	}
	return report, nil
}

// real maps an instant of a recorder's trace to the nodes' clock.
func (s *stage) real() func(recorder string, at int64) int64 {
	skewed := map[string]*ledger{}
	for _, f := range s.fleets {
		for _, l := range f.ledgers {
			if l.own {
				skewed[l.Recorder] = l
			}
		}
	}
	return func(recorder string, at int64) int64 {
		if l := skewed[recorder]; l != nil {
			return l.base + Unskew(at-l.base, l.ppm)
		}
		return at
	}
}

// checkTakeover checks that no grant of a lost cluster was used after the first grant of the
// restored one. All admissions belong to one budget.
func (s *stage) checkTakeover(lost, restored *records) {
	if len(restored.grants) == 0 {
		s.fail(judgeTakeover, "the restored cluster has granted nothing")
		return
	}
	first, trueTime, last := restored.grants[0].at, s.real(), int64(0)
	for _, a := range lost.admits {
		last = max(last, trueTime(a.recorder, a.last))
		if last >= first {
			s.fail(judgeTakeover, "%s used a grant of the lost cluster %s after the restored "+
				"cluster's first grant", a.recorder, time.Duration(last-first))
			return
		}
	}
	s.out.figure(judgeTakeover, "%d admit events on old grants, the last one %s before the first "+
		"new grant", len(lost.admits), time.Duration(first-last))
}

// checkLedgers holds what fleet processes counted themselves against the sums of their traces.
func (s *stage) checkLedgers(sums map[string]int64) {
	lives := 0
	for _, f := range s.fleets {
		for _, text := range f.errs {
			s.fail(judgeProcesses, "%s", text)
		}
		for i, l := range f.ledgers {
			lives++
			traced := sums[l.Recorder]
			switch {
			case traced < l.least() || l.Final && traced > l.Admitted:
				s.fail(judgeLedger, "%s counted %d credits, at least %d of them long ago, and its "+
					"trace has %d", l.Recorder, l.Admitted, l.least(), traced)
			case !l.Final && i == len(f.ledgers)-1:
				s.fail(judgeLedger, "%s did not end its ledger", l.Recorder)
			}
		}
	}
	s.out.figure(judgeLedger, "%d processes", lives)
}
