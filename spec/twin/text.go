package twin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/bits"
	"strings"
	"time"
)

// WriteText writes the report for people, on one screen: the Summary, and for a violation the
// invariant and the trace lines that show it.
func (r *Report) WriteText(w io.Writer) error {
	var b bytes.Buffer
	b.WriteString(strings.Join(r.Summary(), "\n") + "\n")
	if v := r.Violation; v != nil {
		fmt.Fprintf(&b, "\n%s is violated:\n", v.Invariant)
		for _, i := range Invariants() {
			if i.Name == v.Invariant {
				fmt.Fprintf(&b, "  %s (%s)\n", i.Text, i.Rule)
			}
		}
		for _, e := range v.Events {
			line, err := json.Marshal(e.Event)
			if err != nil {
				return err
			}
			fmt.Fprintf(&b, "  %s:%d: %s\n", e.File, e.Line, line)
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

// WriteDetails writes what WriteText leaves out: the steps of the proved models that the run took,
// the checker's counters, and the Notes. After a violation, the counters cover the run up to it.
func (r *Report) WriteDetails(w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "\nDetails of run %s: %s, %s\n", r.Run, count(int64(r.Files), "file"),
		count(r.Events, "event"))
	if r.Proved != nil {
		r.Proved.write(&b)
	}
	r.writeFigures(&b)
	for _, note := range r.Notes {
		fmt.Fprintf(&b, "  note: %s\n", note)
	}
	_, err := w.Write(b.Bytes())
	return err
}

func (r *Report) writeFigures(b *bytes.Buffer) {
	fmt.Fprintf(b, "  log         %d entries (%d stale), %s, %s, cluster time %s\n",
		r.Entries, r.Stale, count(r.Epochs, "epoch"), count(r.Restores, "restore"),
		time.Duration(r.ClusterTime))
	if r.Checkpoint > 0 {
		fmt.Fprintf(b, "  checkpoint  after entry %d\n", r.Checkpoint)
	}
	fmt.Fprintf(b, "  leases      %d granted in %s, %d credits, %d returned; %s, %s\n",
		r.Grants, count(r.Sessions, "session"), r.Granted, r.Returned,
		count(r.Replays, "replay"), count(r.Denials, "denial"))
	if r.DirectGrants+r.DirectDenials > 0 {
		fmt.Fprintf(b, "  direct      %d granted, %d admitted, %d denied\n",
			r.DirectGrants, r.DirectAdmissions, r.DirectDenials)
	}
	if r.PartsGranted > 0 {
		fmt.Fprintf(b, "  parts       %d granted, %s admitted from them\n",
			r.PartsGranted, count(r.PartsCredits, "credit"))
	}
	fmt.Fprintf(b, "  admissions  %d of %d credits in %s\n",
		r.Admissions, r.Credits, count(r.Windows, "account window"))
	if r.Credited > 0 {
		fmt.Fprintf(b, "  credited    %d by resets and credits, which the bounds include\n", r.Credited)
	}
	if f := r.Fullest; f != nil {
		fmt.Fprintf(b, "  fullest     %s %s per %s, key %q, window %d: %d of %d (%s)\n",
			f.Budget, f.Metric, formatPeriod(time.Duration(f.Per)), f.Key, f.Window,
			f.Admitted, f.Bound, percent(f.Admitted, f.Bound))
	}
	if f := r.FullestInterval; f != nil {
		fmt.Fprintf(b, "  any time    %s %s per %s, key %q, %s: %d of %d (%s)\n",
			f.Budget, f.Metric, formatPeriod(time.Duration(f.Per)), f.Key, f.Kind,
			f.Admitted, f.Bound, percent(f.Admitted, f.Bound))
	}
	switch {
	case r.RealTimeChecked:
		b.WriteString("  real time   every admission completed within its window\n")
	case r.Incomparable > 0:
		fmt.Fprintf(b, "  real time   %s could not be compared with the log's clock\n",
			count(r.Incomparable, "admit event"))
	}
	fmt.Fprintf(b, "  covered     %s\n", r.Coverage)
	if r.FailOpen > 0 {
		fmt.Fprintf(b, "  fail open   %d credits admitted without leases, outside the bound\n",
			r.FailOpen)
	}
	if r.Shadow > 0 {
		fmt.Fprintf(b, "  shadow      %d credits admitted that would have been refused, "+
			"outside the bound\n", r.Shadow)
	}
	if r.Gaps > 0 {
		fmt.Fprintf(b, "  gaps        %s, %s lost\n",
			count(r.Gaps, "gap"), count(r.Lost, "event"))
	}
}

// percent returns part of whole with one decimal, rounded down: 100.0% is all of it.
func percent(part, whole int64) string {
	hi, lo := bits.Mul64(uint64(part), 1000)
	if hi >= uint64(whole) {
		return "far over"
	}
	permille, _ := bits.Div64(hi, lo, uint64(whole))
	return fmt.Sprintf("%d.%d%%", permille/10, permille%10)
}
