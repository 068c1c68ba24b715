package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/keycsv"
)

// reportFormat is the value of --output for commands that print many rows.
type reportFormat format

const formatCSV = "csv"

// Set, String and Type make reportFormat a flag.
func (f *reportFormat) Set(s string) error {
	if s != string(formatText) && s != string(formatJSON) && s != formatCSV {
		return errors.New("want text, json or csv")
	}
	*f = reportFormat(s)
	return nil
}

func (f *reportFormat) String() string { return string(*f) }

// Type names the flag's values in help texts.
func (f *reportFormat) Type() string { return "text|json|csv" }

func (f *reportFormat) addFlag(cmd *cobra.Command) {
	*f = reportFormat(formatText)
	cmd.Flags().VarP(f, "output", "o", "output format")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(
		[]cobra.Completion{string(formatText), string(formatJSON), formatCSV},
		cobra.ShellCompDirectiveNoFileComp))
}

// addKeyFilterFlags gives cmd the flags that select keys.
func addKeyFilterFlags(cmd *cobra.Command, f *admin.KeyFilter) {
	f.Labels = map[string]string{}
	cmd.Flags().StringVar(&f.Key, "key", "", "only this `key`")
	cmd.Flags().StringVar(&f.Prefix, "prefix", "", "only keys that begin with this `text`")
	cmd.Flags().Var(labelFlag(f.Labels), "label", "only keys with this label value (repeatable)")
}

// userText is a cell that a user chose, such as a key. A report keeps it text.
type userText string

// maxTableRows bounds the rows that a text report aligns together.
const maxTableRows = 10_000

// rowWriter streams rows as a table, a JSON array or CSV. It writes nothing before the first row or
// close, so a command that fails at once prints no partial report.
type rowWriter struct {
	format  reportFormat
	out     *bufio.Writer
	csv     *keycsv.Writer
	columns []string
	table   [][]string // not written yet
	rows    int
}

func newRowWriter(out io.Writer, f reportFormat, columns ...string) *rowWriter {
	buffered := bufio.NewWriter(out)
	return &rowWriter{format: f, out: buffered, csv: keycsv.NewWriter(buffered), columns: columns}
}

// add writes one row: object in JSON, and cells in the other formats.
func (r *rowWriter) add(object any, cells ...any) error {
	if r.rows++; r.format == reportFormat(formatJSON) {
		return r.addJSON(object)
	}
	texts := make([]string, len(cells))
	for i, cell := range cells {
		switch text, isText := cell.(userText); {
		case !isText:
			texts[i] = fmt.Sprint(cell)
		case r.format == formatCSV && text != "":
			texts[i] = keycsv.Text(string(text))
		case r.format != formatCSV:
			texts[i] = tableText(string(text))
		}
	}
	if r.format != formatCSV {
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

func (r *rowWriter) addJSON(object any) error {
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}
	before := ",\n  "
	if r.rows == 1 {
		before = "[\n  "
	}
	_, err = r.out.WriteString(before + string(data))
	return err
}

func (r *rowWriter) flushTable() error {
	header := make([]string, len(r.columns))
	for i, name := range r.columns {
		header[i] = strings.ToUpper(name)
	}
	rows := append([][]string{header}, r.table...)
	r.table = nil
	return display.Table(r.out, rows)
}

// close ends the report.
func (r *rowWriter) close() (err error) {
	switch {
	case r.format == reportFormat(formatJSON) && r.rows == 0:
		_, err = r.out.WriteString("[]\n")
	case r.format == reportFormat(formatJSON):
		_, err = r.out.WriteString("\n]\n")
	case r.format == formatCSV && r.rows == 0:
		err = r.csv.Write(r.columns...)
	case len(r.table) > 0:
		err = r.flushTable()
	}
	return errors.Join(err, r.csv.Flush(), r.out.Flush())
}
