package hosts

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/leased-io/leased/spec/twin"
)

// CheckSuffix checks a random Suffix of a trace, as it was recorded and on Separate hosts. It
// returns the two reports, or none if the trace has no checkpoint.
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
		report, err := twin.Check(files, opts)
		if err != nil {
			return nil, fmt.Errorf("suffix of seed %d: %w", seed, err)
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// Disputed returns the first report of CheckSuffix that a valid trace must not get, or nil. A
// suffix may be unknown only because it has no admission, or no file has some of its entries.
func Disputed(reports []*twin.Report) *twin.Report {
	unexpected := func(reason string) bool {
		return !strings.HasPrefix(reason, "no ") &&
			!strings.HasPrefix(reason, "the nodes' files leave out")
	}
	for _, r := range reports {
		if r.Verdict == twin.Invalid || slices.ContainsFunc(r.Reasons, unexpected) {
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
