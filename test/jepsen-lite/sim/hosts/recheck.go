package hosts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// View names one form of a trace.
type View string

// The views that CheckViews checks, in its order.
const (
	WholeView          View = "whole"
	SeparateView       View = "separate"
	SuffixView         View = "suffix"
	SeparateSuffixView View = "separate-suffix"
)

// Result is the checker's report on one view.
type Result struct {
	View   View
	Report *twin.Report
	// From and To are the period that was selected, or zero.
	From, To time.Time
}

// CheckViews checks a trace as it was recorded and on Separate hosts, and then a random Suffix in
// the same two ways, if the trace has a preamble. It leaves the files of each rewritten view in
// a new subdirectory of dir that is named after the view.
func CheckViews(files []string, dir string, seed uint64, opts twin.Options) ([]Result, error) {
	c := viewChecker{dir: dir, seed: seed, opts: opts}
	if err := c.check(WholeView, files); err != nil {
		return nil, err
	}
	if err := c.checkSeparate(SeparateView, files); err != nil {
		return nil, err
	}
	err := c.checkSuffix(files)
	return c.results, err
}

// VerifySuffix checks a random Suffix of a valid trace, as it was recorded and on Separate hosts,
// and returns an error with the first invalid report. It accepts an unknown verdict, because the
// files of a suffix need not overlap and may have lost events.
func VerifySuffix(files []string, seed uint64, opts twin.Options) error {
	dir, err := os.MkdirTemp("", "suffix")
	if err != nil {
		return err
	}
	c := viewChecker{dir: dir, seed: seed, opts: opts}
	err = errors.Join(c.checkSuffix(files), os.RemoveAll(dir))
	for _, r := range c.results {
		if r.Report.Verdict == twin.Invalid {
			var text strings.Builder
			err = errors.Join(err, r.Report.WriteText(&text))
			return errors.Join(fmt.Errorf("the suffix of seed %d is invalid:\n%s", seed, &text), err)
		}
	}
	return err
}

// viewChecker writes views of a trace below dir, and collects their results.
type viewChecker struct {
	dir     string
	seed    uint64
	opts    twin.Options
	results []Result
}

func (c *viewChecker) check(view View, files []string) error {
	report, err := twin.Check(files, c.opts)
	if err != nil {
		return fmt.Errorf("view %s of seed %d: %w", view, c.seed, err)
	}
	c.results = append(c.results, Result{view, report, c.opts.From, c.opts.To})
	return nil
}

func (c *viewChecker) checkSeparate(view View, files []string) error {
	dir, err := c.mkdir(view)
	if err != nil {
		return err
	}
	copies, err := Separate(files, dir, c.seed)
	if err != nil {
		return err
	}
	return c.check(view, copies)
}

// checkSuffix checks nothing if the trace has no preamble. For about half of the seeds, its check
// on separate hosts selects a random period.
func (c *viewChecker) checkSuffix(files []string) error {
	dir, err := c.mkdir(SuffixView)
	if err != nil {
		return err
	}
	suffix, err := Suffix(files, dir, c.seed)
	if err != nil || len(suffix) == 0 {
		return err
	}
	if err := c.check(SuffixView, suffix); err != nil {
		return err
	}
	if err := c.followAdvice(suffix); err != nil {
		return err
	}
	if c.seed%2 == 0 || c.seed%16 == 1 {
		c.opts.From, c.opts.To = randomPeriod(c.results[len(c.results)-1].Report, c.seed)
	}
	return c.checkSeparate(SeparateSuffixView, suffix)
}

var advice = regexp.MustCompile(`select a period with --(from|to) (\S+)`)

// followAdvice repeats the latest check with the period that its report suggests, as a user would.
// The files of a suffix begin at different times, so some admissions have no grant.
func (c *viewChecker) followAdvice(files []string) error {
	last, opts := &c.results[len(c.results)-1], c.opts
	for _, m := range advice.FindAllStringSubmatch(strings.Join(last.Report.Reasons, "\n"), -1) {
		t, err := time.Parse(time.RFC3339, m[2])
		switch {
		case err != nil:
			return err
		case m[1] == "to":
			opts.To = t
		case t.After(opts.From):
			opts.From = t
		}
	}
	if opts.From.Equal(last.From) && opts.To.Equal(last.To) {
		return nil
	}
	report, err := twin.Check(files, opts)
	*last = Result{last.View, report, opts.From, opts.To}
	return err
}

func (c *viewChecker) mkdir(view View) (string, error) {
	dir := filepath.Join(c.dir, string(view))
	return dir, os.Mkdir(dir, 0o700)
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
