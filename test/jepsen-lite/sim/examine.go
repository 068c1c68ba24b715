package sim

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/test/jepsen-lite/sim/randomlog"
	"github.com/leased-io/leased/trace"
)

// Result is the outcome of a run, and what its judges found.
type Result struct {
	Outcome
	Checks  []hosts.Result // the trace checker's reports
	Finding Finding
}

// Finding is what is wrong with a run. It is zero if nothing is.
type Finding struct {
	// Reason is the same for findings of one kind. Text has the details.
	Reason, Text string
}

// and joins the findings of two judges. The first may be zero.
func (f Finding) and(other Finding) Finding {
	if f.Reason == "" {
		return other
	}
	return Finding{f.Reason + "; " + other.Reason, f.Text + "\n" + other.Text}
}

// Examine plays a run and checks every view of its trace. Each view's files stay in a new
// subdirectory of dir. The finding is the first of: a panic of the product, the oracle's
// violations, a broken invariant, and a process that was not served. The checker's first objection
// is added to it. The error is one of the trace's files.
func Examine(o Options, dir string) (Result, error) {
	whole := filepath.Join(dir, string(hosts.WholeView))
	if err := os.MkdirAll(whole, 0o700); err != nil {
		return Result{}, err
	}
	var err error
	out, panicked := survive(func() (out Outcome) {
		out, err = record(o, whole)
		return out
	})
	r := Result{Outcome: out, Finding: out.finding(panicked)}
	if err != nil || panicked != "" {
		return r, err
	}
	files, err := trace.Files(whole)
	if err != nil {
		return r, err
	}
	r.Checks, err = hosts.CheckViews(files, dir, o.Seed, twin.Options{})
	for _, c := range r.Checks {
		if f := disputed(o, out, c); f.Reason != "" {
			r.Finding = r.Finding.and(f)
			break
		}
	}
	return r, err
}

// ExamineUnrecorded is Examine without a trace, and so without the checker. It is many times
// faster. It does not apply to a random log.
func ExamineUnrecorded(o Options) Result {
	out, panicked := survive(func() Outcome { return Run(o, nil) })
	return Result{Outcome: out, Finding: out.finding(panicked)}
}

// record plays a schedule or a random log, and writes its trace into dir.
func record(o Options, dir string) (out Outcome, err error) {
	if o.Log != "" {
		broken, err := randomlog.Play(o.Log, o.Seed, dir)
		if broken != nil {
			out.Broken = broken.Error()
		}
		return out, err
	}
	t := &tape{dir: dir, drift: o.DriftPPM, local: o.Local, files: map[string]*reel{}}
	defer func() { err = t.close() }()
	return Run(o, t.record), nil
}

// survive returns what run does, or the text of its panic.
func survive(run func() Outcome) (out Outcome, panicked string) {
	defer func() {
		if p := recover(); p != nil {
			panicked = fmt.Sprint(p)
		}
	}()
	return run(), ""
}

// finding is what is wrong by the judges that see more than a trace.
func (out Outcome) finding(panicked string) Finding {
	switch {
	case panicked != "":
		return Finding{"crash: " + kind(panicked), "the product panics: " + panicked}
	case len(out.Violations) > 0:
		_, what, _ := strings.Cut(out.Violations[0], ": ") // without the instant
		return Finding{"oracle: " + kind(what), strings.Join(out.Violations, "\n")}
	case out.Broken != "":
		_, what, _ := strings.Cut(out.Broken, ": ") // without the entry's index
		return Finding{cmp.Or(kind(what), "invariant"), out.Broken}
	case len(out.Starved) > 0:
		return Finding{"starved",
			"not served in the healed phase: " + strings.Join(out.Starved, " ")}
	}
	return Finding{}
}

// disputed returns the checker's objection to one view. The verdict may be unknown only for a
// suffix, if nothing was admitted, or if the clients' own clocks stood still.
func disputed(o Options, out Outcome, c hosts.Result) Finding {
	report := c.Report
	suffix := c.View == hosts.SuffixView || c.View == hosts.SeparateSuffixView
	idle := out.Admitted == 0 && report.Credits == 0
	paused := o.Local && !slices.ContainsFunc(report.Reasons, func(reason string) bool {
		return !strings.Contains(reason, "this client's clock")
	})
	if report.Verdict == twin.Valid || report.Verdict == twin.Unknown && (suffix || idle || paused) {
		return Finding{}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "the checker disputes the view %q", c.View)
	if !c.From.IsZero() {
		fmt.Fprintf(&text, " with --from %s --to %s",
			c.From.Format(time.RFC3339Nano), c.To.Format(time.RFC3339Nano))
	}
	text.WriteString(":\n")
	if err := report.WriteText(&text); err != nil {
		fmt.Fprint(&text, err)
	}
	what := string(report.Verdict)
	if report.Violation != nil {
		what = report.Violation.Invariant
	}
	return Finding{"checker: " + what, text.String()}
}

// kind is the part of a text that does not depend on numbers: what is before them.
func kind(text string) string {
	if i := strings.IndexAny(text, "0123456789:\n"); i >= 0 {
		text = text[:i]
	}
	return strings.TrimSpace(text)
}

// Replay is the command that plays the run again, with all judges.
func (o Options) Replay() string {
	return fmt.Sprintf("go test ./test/jepsen-lite/sim -run 'TestSim$' -v -sim.options='%v'", o)
}
