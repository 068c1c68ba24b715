package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/keycsv"
)

// ReportFormat is the value of --output for commands that print many rows.
type ReportFormat Format

// FormatCSV is the format that ReportFormat adds to those of Format.
const FormatCSV = "csv"

// Set implements pflag.Value.
func (f *ReportFormat) Set(s string) error {
	if s != string(FormatText) && s != string(FormatJSON) && s != FormatCSV {
		return errors.New("want text, json or csv")
	}
	*f = ReportFormat(s)
	return nil
}

// String implements pflag.Value.
func (f *ReportFormat) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *ReportFormat) Type() string { return "text|json|csv" }

// AddFlag registers --output on cmd.
func (f *ReportFormat) AddFlag(cmd *cobra.Command) {
	*f = ReportFormat(FormatText)
	cmd.Flags().VarP(f, "output", "o", "output format")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(
		[]cobra.Completion{string(FormatText), string(FormatJSON), FormatCSV},
		cobra.ShellCompDirectiveNoFileComp))
}

// UserText is a cell with user-supplied text, such as a key. RowWriter escapes it, so that neither
// a terminal nor a spreadsheet interprets it.
type UserText string

// maxTableRows bounds the rows that a text report aligns together.
const maxTableRows = 10_000

// RowWriter streams rows as a table, a JSON array or CSV. It writes nothing before the first row or
// Close, so a command that fails early prints no partial report.
type RowWriter struct {
	format  ReportFormat
	out     *bufio.Writer
	csv     *keycsv.Writer
	columns []string
	table   [][]string // buffered rows of a text report
	rows    int
}

// NewRowWriter returns a writer for a report with the given columns.
func NewRowWriter(out io.Writer, f ReportFormat, columns ...string) *RowWriter {
	buffered := bufio.NewWriter(out)
	return &RowWriter{format: f, out: buffered, csv: keycsv.NewWriter(buffered), columns: columns}
}

// Add writes one row: object in JSON, and cells in the other formats.
func (r *RowWriter) Add(object any, cells ...any) error {
	if r.rows++; r.format == ReportFormat(FormatJSON) {
		return r.addJSON(object)
	}
	texts := make([]string, len(cells))
	for i, cell := range cells {
		switch text, isText := cell.(UserText); {
		case !isText:
			texts[i] = fmt.Sprint(cell)
		case r.format == FormatCSV && text != "":
			texts[i] = keycsv.Text(string(text))
		case r.format != FormatCSV:
			texts[i] = tableText(string(text))
		}
	}
	if r.format != FormatCSV {
		if r.table = append(r.table, texts); len(r.table) == maxTableRows {
			return r.flushTable()
		}
		return nil
	}
	if r.rows == 1 {
		if err := r.csv.Write(r.columns...); err != nil {
			return err
		}
	}
	return r.csv.Write(texts...)
}

// Rows returns the number of rows added so far.
func (r *RowWriter) Rows() int { return r.rows }

// tableText returns user text as a table cell. It quotes what could be mistaken for a placeholder
// or for two cells.
func tableText(text string) string {
	switch {
	case text == "":
		return "-"
	case text == "-" || strings.HasPrefix(text, "(") || strings.ContainsAny(text, ` "`):
		return strconv.Quote(text)
	}
	return display.Escape(text)
}

func (r *RowWriter) addJSON(object any) error {
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}
	separator := ",\n  "
	if r.rows == 1 {
		separator = "[\n  "
	}
	_, err = r.out.WriteString(separator + string(data))
	return err
}

func (r *RowWriter) flushTable() error {
	header := make([]string, len(r.columns))
	for i, name := range r.columns {
		header[i] = strings.ToUpper(name)
	}
	rows := append([][]string{header}, r.table...)
	r.table = nil
	return display.Table(r.out, rows)
}

// Close ends the report and flushes it.
func (r *RowWriter) Close() (err error) {
	switch {
	case r.format == ReportFormat(FormatJSON) && r.rows == 0:
		_, err = r.out.WriteString("[]\n")
	case r.format == ReportFormat(FormatJSON):
		_, err = r.out.WriteString("\n]\n")
	case r.format == FormatCSV && r.rows == 0:
		err = r.csv.Write(r.columns...)
	case len(r.table) > 0:
		err = r.flushTable()
	}
	return errors.Join(err, r.csv.Flush(), r.out.Flush())
}
