//go:build linux

package process

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/linear"
)

// maxJudged bounds the operations of one campaign that are judged for linearizability: so many
// take some minutes. What comes after them is counted, and is no success.
const maxJudged = 400_000

// searchBound bounds the search for an order of what the clients of one run were told.
const searchBound = 15 * time.Minute

// checkHistories decides whether what the clients were told was linearizable, in each run by
// itself: they all have one clock, whatever clocks their limiters have.
//
// It reports whether there was anything to decide: what sliding limits and buckets are told is for
// the trace checker.
func (s *stage) checkHistories(found []*records) (some bool, err error) {
	paths, err := filepath.Glob(filepath.Join(s.histories(), "*.jsonl"))
	if err != nil {
		return false, err
	}
	begin := time.Now()
	var ops linear.History
	died := 0
	for i, path := range slices.Sorted(slices.Values(paths)) {
		h, err := readHistory(path, i+1)
		if err != nil {
			return false, err
		}
		ops, died = append(ops, h.ops...), died+h.died
	}
	left, unjudged := maxJudged, 0
	var sum linear.Verdict
	for i, r := range s.runs {
		h, late := firstOps(append(s.ofRun(ops, i), r.given...), left)
		left, unjudged = left-len(h), unjudged+late
		if i > 0 {
			h = append(h, linear.Op{Input: linear.Input{Kind: linear.TakeOver, At: found[i].restored},
				Call: r.begin, Return: r.begin, Output: &linear.Output{Answer: linear.Done}})
		}
		v := linear.Check(h, searchBound)
		if err := v.Keep(s.o.Out); err != nil {
			return false, err
		}
		sum.Ops, sum.Accounts = sum.Ops+v.Ops, sum.Accounts+v.Accounts
		sum.Unanswered, sum.Beyond = sum.Unanswered+v.Unanswered, sum.Beyond+v.Beyond
		switch v.Result {
		case linear.Valid:
		case linear.Unknown:
			s.out.unsure(judgeLinear, "%s", v)
			s.say("UNKNOWN %s: %s", judgeLinear, v)
		default:
			s.fail(judgeLinear, "%s", v)
		}
	}
	if len(ops) > maxJudged {
		s.out.unsure(judgeLinear, "there are more than %d operations", maxJudged)
	}
	if sum.Beyond > 0 {
		s.out.figure(judgeTrace, "%d operations on other limits, or beside direct ones, are judged by "+
			"this alone", sum.Beyond)
	}
	s.out.run.Story.Operations += int64(sum.Ops)
	s.out.figure(judgeLinear, "%d operations of %d accounts in %.1f s, %d of them not answered; "+
		"%d calls died with their processes; %d operations are not judged", sum.Ops, sum.Accounts,
		time.Since(begin).Seconds(), sum.Unanswered, died, unjudged)
	return sum.Ops > 0 || sum.Beyond == 0, nil
}

// ofRun returns the operations of the run with that index: those of its sessions, and of the time
// while it went on. What a later cluster says of an old session is not among them.
func (s *stage) ofRun(h linear.History, i int) (mine linear.History) {
	r, next := s.runs[i], uint64(math.MaxUint64)
	if i+1 < len(s.runs) {
		next = s.runs[i+1].first
	}
	for _, op := range h {
		session := op.Input.Session
		if op.Input.Kind == linear.OpenSession && op.Output != nil {
			session = op.Output.Session // none, if there was no budget
		}
		strange := op.Output != nil && op.Return > r.end && i+1 < len(s.runs) &&
			(op.Output.Answer == linear.NoSession || !op.Output.SessionKnown &&
				op.Input.Kind == linear.GiveBack)
		switch {
		case session > 0:
			if session >= r.first && session < next && !strange {
				mine = append(mine, op)
			}
		case op.Call >= r.begin && (op.Call < r.end || i+1 == len(s.runs)):
			if op.Return < r.end || i+1 == len(s.runs) {
				mine = append(mine, op)
			}
		}
	}
	return mine
}

// firstOps returns the first most operations to begin, and how many more there are.
func firstOps(h linear.History, most int) (linear.History, int) {
	slices.SortFunc(h, func(a, b linear.Op) int { return cmp.Compare(a.Call, b.Call) })
	n := min(len(h), max(most, 0))
	return h[:n], len(h) - n
}
