package demo

import (
	"fmt"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// checkTrace runs the trace checker, which shares no code with the nodes and limiters that wrote
// the trace.
func checkTrace(dir string) (*twin.Report, error) {
	files, err := trace.Files(dir)
	if err != nil {
		return nil, err
	}
	return twin.Check(files, twin.Options{Slack: twin.DefaultSlack})
}

// headline is the verdict in a sentence, and what makes it one.
func (r *Report) headline() string {
	switch r.Check.Verdict {
	case twin.Valid:
		return fmt.Sprintf("VALID: %s events checked, no window exceeded its limit",
			Grouped(r.Check.Events))
	case twin.Invalid:
		return fmt.Sprintf("VIOLATION: %s", r.Check.Violation.Error())
	default:
		text := "UNKNOWN: the recorded events show no violation, but"
		for _, reason := range r.Check.Reasons {
			text += "\n  " + reason
		}
		return text
	}
}
