package keycsv

import (
	"bufio"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// Writer writes comma-separated UTF-8. Pass cells with user-provided text through Text first.
type Writer struct{ out *bufio.Writer }

// NewWriter returns a buffered Writer. Call Flush after the last row.
func NewWriter(w io.Writer) *Writer { return &Writer{bufio.NewWriter(w)} }

// Write writes one row. Unlike encoding/csv, it also quotes cells with a semicolon or a tab: a
// spreadsheet that splits on those would otherwise find a formula in the middle of a cell.
func (w *Writer) Write(cells ...string) error {
	line := w.out.AvailableBuffer()
	for i, cell := range cells {
		if i > 0 {
			line = append(line, ',')
		}
		if strings.ContainsAny(cell, ",;\t\"\r\n") {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		line = append(line, cell...)
	}
	_, err := w.out.Write(append(line, '\n'))
	return err
}

// Flush writes the buffered rows, and returns the first error of any write.
func (w *Writer) Flush() error { return w.out.Flush() }

// Write writes the settings of keys of budget b as ReadFrom reads them. The output starts with
// a byte-order mark if a key is not ASCII, because Excel needs one to recognize UTF-8.
func Write(w io.Writer, b budget.Budget, keys []budget.KeySettings) error {
	out := NewWriter(w)
	row := []string{columnKey, columnPlan, columnBlocked}
	if slices.ContainsFunc(keys, func(k budget.KeySettings) bool {
		return utf8.RuneCountInString(k.Key) != len(k.Key)
	}) {
		row[0] = "\ufeff" + row[0]
	}
	firstLimit := len(row)
	for i := range b.Limits {
		row = append(row, LimitName(b, i))
	}
	if err := out.Write(row...); err != nil {
		return err
	}
	markLong := seemRounded(keys)
	for _, k := range keys {
		clear(row)
		row[0], row[1] = keyText(k.Key), Text(k.Plan)
		if long, _ := longNumber(k.Key); long && markLong {
			row[0] = "'" + k.Key
		}
		switch {
		case k.BlockedFor > 0:
			row[2] = formatDuration(k.BlockedFor)
		case k.Blocked:
			row[2] = "yes"
		}
		for _, o := range k.Overrides {
			i, err := o.Find(b.Limits)
			if err != nil {
				return err
			}
			row[firstLimit+i] = FormatOverride(o)
		}
		if err := out.Write(row...); err != nil {
			return err
		}
	}
	return out.Flush()
}

// seemRounded reports whether ReadFrom would take the long numeric keys for rounded ones.
func seemRounded(keys []budget.KeySettings) bool {
	count := 0
	for _, k := range keys {
		switch long, rounded := longNumber(k.Key); {
		case rounded:
			count++
		case long:
			return false
		}
	}
	return count >= minRounded
}

// FormatOverride returns an override as a cell: "AMOUNT[ burst N][ for DURATION]".
func FormatOverride(o budget.KeyOverride) string {
	o.Metric = "" // a cell has an integer, also for money
	return DescribeOverride(o)
}

// DescribeOverride is FormatOverride for messages, which show money in dollars.
func DescribeOverride(o budget.KeyOverride) string {
	cell := money.Amount(o.Amount, o.Metric)
	if o.Burst > 0 {
		cell += " burst " + money.Amount(o.Burst, o.Metric)
	}
	if o.For > 0 {
		cell += " for " + formatDuration(o.For)
	}
	return cell
}

// formatDuration rounds a remaining time up to whole seconds.
func formatDuration(d time.Duration) string {
	return budget.FormatPer((d + time.Second - 1).Truncate(time.Second))
}
