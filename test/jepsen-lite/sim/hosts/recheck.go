package hosts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// CheckSuffix checks a random Suffix of a trace, as it was recorded and on Separate hosts. It
// returns the two reports, or none if the trace has no checkpoint. Unless by is positive, the
// second check selects a random period for about half of the seeds.
func CheckSuffix(
	files []string, seed uint64, by int64, opts twin.Options,
) (reports []*twin.Report, err error) {
	dir, err := os.MkdirTemp("", "suffix")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	suffix, err := Suffix(files, dir, seed, by)
	if err != nil || len(suffix) == 0 {
		return nil, err
	}
	separate, err := Separate(suffix, dir, seed)
	if err != nil {
		return nil, err
	}
	for _, files := range [][]string{suffix, separate} {
		if len(reports) > 0 && by <= 0 && (seed%2 == 0 || seed%16 == 1) {
			opts.From, opts.To = randomPeriod(reports[0], seed)
		}
		report, err := twin.Check(files, opts)
		if err != nil {
			return nil, fmt.Errorf("suffix of seed %d: %w", seed, err)
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// randomPeriod returns a period that ends within that of a report, however the hosts' wall clocks
// are set. It may be so short that only the checker's extension for their skew has entries.
func randomPeriod(of *twin.Report, seed uint64) (from, to time.Time) {
	r, length := rand.New(rand.NewPCG(seed, 2)), of.To.Sub(of.From)-2*maxWallOffset
	if length <= 0 {
		return from, to
	}
	a, b := r.Int64N(int64(length)), r.Int64N(int64(length))
	first := of.From.Add(maxWallOffset)
	return first.Add(time.Duration(min(a, b))), first.Add(time.Duration(max(a, b)))
}

// Disputed returns the first report of CheckSuffix that a valid trace must not get, or nil. A
// suffix may be unknown only because it or its selected period has no entry or no admission, no
// file has some of its entries, or a client has lost events.
func Disputed(reports []*twin.Report) *twin.Report {
	unexpected := func(reason string) bool {
		return !strings.HasPrefix(reason, "no ") &&
			!strings.HasPrefix(reason, "the nodes' files lack the log between")
	}
	for _, r := range reports {
		if r.Verdict == twin.Invalid ||
			r.Gaps == 0 && r.Entries > 0 && slices.ContainsFunc(r.Reasons, unexpected) {
			return r
		}
	}
	return nil
}

// VerifySuffix returns an error with the report, if a random suffix of a valid trace is Disputed.
func VerifySuffix(files []string, seed uint64, opts twin.Options) error {
	reports, err := CheckSuffix(files, seed, 0, opts)
	r := Disputed(reports)
	if r == nil {
		return err
	}
	var text strings.Builder
	err = r.WriteText(&text)
	return errors.Join(fmt.Errorf("the suffix of seed %d is disputed:\n%s", seed, &text), err)
}
