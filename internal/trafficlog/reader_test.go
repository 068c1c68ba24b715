package trafficlog

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

// readAll returns each record as "TIME|VALUE|...". In fields, # marks a number and ? an optional
// field.
func readAll(r *Reader, fields string) (records []string, err error) {
	var selected []Field
	for name := range strings.FieldsSeq(fields) {
		selected = append(selected, Field{strings.Trim(name, "#?"), strings.Contains(name, "#"),
			strings.Contains(name, "?")})
	}
	for err = r.Select(selected...); err == nil; {
		var rec *Record
		if rec, err = r.Next(); err == nil {
			records = append(records, fmt.Sprintf("%s|%s", rec.Time.Format(time.RFC3339Nano),
				bytes.Join(rec.Values, []byte("|"))))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return records, errors.Join(err, r.Close())
}

func readText(text, fields string, o Options) ([]string, Summary, error) {
	r, err := Open([]string{"-"}, strings.NewReader(text), o)
	if err != nil {
		return nil, Summary{}, err
	}
	records, err := readAll(r, fields)
	return records, r.Summary(), err
}

// result returns the records of a log, followed by its problems as "LINE: CAUSE", or its error.
func result(text, fields string, o Options) string {
	lines, summary, err := readText(text, fields, o)
	if err != nil {
		return err.Error()
	}
	for _, p := range summary.Problems {
		for _, e := range p.Examples {
			lines = append(lines, fmt.Sprintf("%d: %s", e.Line, p.Cause))
		}
	}
	return strings.Join(lines, "\n")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	must(io.WriteString(w, text))
	must(0, w.Close())
	return b.String()
}

func replace(text string, pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(text)
}

// The same two requests in each format.
const (
	t0, t1   = "2025-03-14T09:26:53Z", "2025-03-14T09:26:54Z"
	requests = t0 + "|zoé|1234\n" + t1 + "|b|5"

	header, row0, row1 = "time,user,bytes\n", t0 + ",zoé,1234\n", t1 + ",b,5\n"
	table              = header + row0 + row1

	object0 = `{"time":"` + t0 + `","user":"zoé","bytes":1234}` + "\n"
	object1 = `{"bytes":"5","x":[{"user":"}"}],"user":"\u0062","time":"` + t1 + `"}` + "\n"
	line0   = `192.0.2.1 - zoé [14/Mar/2025:09:26:53 +0000] "GET / HTTP/1.1" 200 1234` + "\n"
	line1   = `192.0.2.2 - b [14/Mar/2025:10:26:54 +0100] "GET / HTTP/1.1" 200 5 "-" "curl"` + "\n"
)

func variants() map[string]string {
	all := map[string]string{
		"semicolons":       "sep=;\n" + replace(table, ",", ";"),
		"tabs":             replace(table, ",", "\t"),
		"bars":             replace(table, ",", " | "),
		"titles":           "Traffic, by user\nDate:,2025-03-15\n,,\n" + table,
		"header style":     " @TimeStamp ,User ID,BYTES\n" + row0 + row1,
		"repeated header":  header + row0 + "\ufeff" + header + row1,
		"totals":           table + ",,\nTotal,,1239\n",
		"quotes":           replace(table, "zoé", `"zoé"`, ",b,", `,="b",`, "\n", ",\n"),
		"line in a cell":   replace(table, "bytes", "bytes,x", "1234", "1234,\"a\n\"\"b\"\",\nc\""),
		"thousands":        replace(table, "1234", `"1,234"`, ",5", ",5.0"),
		"decimal comma":    replace(table, "1234", "1.234", ",5", ";5,00", ",", ";"),
		"date and time":    replace(table, "time", "Date,Time", "T", ",", "Z", ""),
		"newest first":     header + row1 + row0,
		"one-line array":   replace("["+object0+","+object1+"]", "\n", ""),
		"indented":         replace(object0+object1, "{", "{\n ", ",", ",\n "),
		"changing aliases": replace(object0, "bytes", "size") + replace(object1, "user", "user_id"),
		"copytruncate":     strings.Repeat("\x00", 100) + line0 + line1,
		"bzip2":            string(must(os.ReadFile("testdata/table.csv.bz2"))),
	}
	encoder := must(zstd.NewWriter(nil))
	for name, text := range map[string]string{"csv": table, "json": object0 + object1,
		"combined": line0 + line1, "array": "[\n" + object0 + "," + object1 + "]\n"} {
		all[name] = text
		all[name+" CRLF"] = replace(text, "\n", "\r\n\r\n")
		all[name+" CR"] = replace(text, "\n", "\r")
		all[name+" BOM"] = "\ufeff" + strings.TrimSpace(text)
		all[name+" Windows-1252"] = replace(text, "é", "\xe9")
		all[name+" UTF-16LE"] = must(
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text))
		all[name+" UTF-16BE"] = must(
			unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(text))
		all[name+" gzip members"] = gzipped(text[:20]) + gzipped(text[20:])
		all[name+" zstd"] = string(encoder.EncodeAll([]byte(text), nil))
	}
	return all
}

func TestVariantsGiveTheSameRecords(t *testing.T) {
	for name, text := range variants() {
		if got := result(text, "user #bytes", Options{}); got != requests {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, requests)
		}
	}
}

func TestUnreadableLinesAreCounted(t *testing.T) {
	errNotCombined := lineFormats[len(lineFormats)-1].mismatch
	between := func(row string) string { return header + row0 + row + "\n" + row1 }
	for _, tc := range []struct{ text, want string }{
		{between("noon,a,1"), "3: invalid time"},
		{between(",a,1"), "3: time is missing"},
		{between(t0 + ",a,-1"), "3: bytes is negative or not a number"},
		{between(t0 + ",a"), "3: " + errShortRow.cause},
		{between(t0 + ",a,1,234"), "3: " + errLongRow.cause},
		{between(t0 + `,"a,1`), "3: " + errQuote.cause},
		{between("1970-01-01T00:00:00Z,a,1"), "3: " + errOutlier.cause},
		{between("2099-01-01T00:00:00Z,a,1"), "3: " + errOutlier.cause},
		{row0 + table, "1: " + errAbove.cause},
		{line0 + strings.Repeat("x", 2*maxLineBytes+9) + "\r\nx\n" + line1,
			"2: " + errLongLine.cause + "\n3: " + errNotCombined.cause},
		{"[notice] starting\n" + line0 + line1, "1: " + errNotCombined.cause},
		{line0 + line1 + line1[:len(line1)-3], "3: " + errNotCombined.cause},
		{object0[9:] + object0 + object1, "1: " + errNotJSON.cause},
		{object0 + object1 + object0[:len(object0)-3], "3: " + errNotJSON.cause},
		{object0 + object1 + strings.TrimSpace(object0) + object0, "3: " + errNotJSON.cause},
		{"[" + object0 + `,{"time":1,` + "\n" + object1, "2: " + errNotJSON.cause},
		{gzipped(table+t1+",c,12") + gzipped("34\n")[:11], "4: " + errDamaged.cause},
	} {
		if got := result(tc.text, "user #bytes", Options{}); got != requests+"\n"+tc.want {
			t.Errorf("got\n%s\nwant two requests and %s", got, tc.want)
		}
		_, _, err := readText(tc.text, "user #bytes", Options{Strict: true})
		if first, _, _ := strings.Cut(tc.want, "\n"); !strings.Contains(fmt.Sprint(err), first) {
			t.Errorf("strict: got %v, want %s", err, first)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for _, tc := range []struct {
		text, want string
		options    Options
	}{
		{text: "", want: "no requests"},
		{text: header, want: "no requests"},
		{text: "[]", want: "no requests"},
		{text: row0 + row1, want: "no header row"},
		{text: "some \x1b[2J words\n", want: "(some \ufffd[2J words)"},
		{text: "\x7fELF\x00\x00,a", want: "without a byte-order mark"},
		{text: "\xfd7zXZ\x00", want: "xz -d"},
		{text: replace("time,ip\n"+t0+",a\n", "", "\x00")[1:], want: "without a byte-order mark"},
		{text: "\x00\x00\x00", want: "without a byte-order mark"},
		{text: "PK\x03\x04", want: "ZIP archive"},
		{text: gzipped(strings.Repeat("\x00", 257) + "ustar"), want: "tar archive"},
		{text: gzipped(table)[:14], want: "truncated"},
		{text: replace(table, "time", "when"), want: "when, user, bytes: name it with --time-field"},
		{text: replace(table, "user", "who"), want: `no field "user": its fields are time, who`},
		{text: replace(object0, "user", "who"), want: `no field "user"`},
		{text: replace(table, "bytes", "user"), want: `two columns are named "user"`},
		{text: table + "time,bytes,user\n", want: "4: a second header"},
		{text: replace(table, "1234", `"1,234"`), want: "--decimal"},
		{text: header + t0 + ",a,many\n", want: "no readable line: standard input:2: bytes is"},
		{table, "not a complete JSON object", Options{Format: FormatJSON}},
		{table, "not an nginx", Options{Format: FormatCombined}},
		{object0, "not a line of the gateway", Options{Format: FormatGateway}},
		{table, `--format is "xml": want one of`, Options{Format: "xml"}},
		{table, `no field "at"`, Options{TimeField: "at"}},
	} {
		_, _, err := readText(tc.text, "user #bytes", tc.options)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: got %v, want %s", tc.text, err, tc.want)
		}
	}
}

func TestReadErrorEndsTheReading(t *testing.T) {
	in := io.MultiReader(strings.NewReader(table), iotest.ErrReader(os.ErrPermission))
	if _, err := readAll(must(Open([]string{"-"}, in, Options{})), ""); !errors.Is(err,
		os.ErrPermission) {
		t.Errorf("got %v, want the read error", err)
	}
}

func TestRejectedRecordsAreUnreadable(t *testing.T) {
	r := must(Open([]string{"-"}, strings.NewReader(strings.Repeat(line0, 6)), Options{}))
	for range 5 {
		must(r.Next())
		r.Reject("too costly", "9")
	}
	must(r.Next())
	want := "{1 5 [{too costly 5 [{standard input 1 9} {standard input 2 9} " +
		"{standard input 3 9}]}] [] 1s}"
	if got := fmt.Sprint(r.Summary()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestJSONFieldAfterTheSample(t *testing.T) {
	text := strings.Repeat(object0, sampleBytes/len(object0)+1) + replace(object1, "user", "team")
	if got := result(text, "team", Options{}); !strings.HasSuffix(got, t1+"|b") {
		t.Errorf("got %.200s, want the team in the last record", got)
	}
	if got := result(text, "taem", Options{}); !strings.Contains(got, `no field "taem"`) {
		t.Errorf("got %.200s, want an unknown field", got)
	}
}

// FuzzReader checks that any input gives an error, or valid records in time order.
func FuzzReader(f *testing.F) {
	for _, text := range variants() {
		f.Add(text)
	}
	for _, tc := range serverLogs {
		f.Add(tc.line)
	}
	for _, tc := range balancerLogs {
		f.Add(tc.lines)
	}
	for _, wrapper := range wrappers {
		f.Add(wrap(wrapper, line0))
	}
	for _, text := range sameTimes {
		f.Add("time;bytes\n" + text + ";1.5e3")
	}
	f.Fuzz(func(t *testing.T, text string) {
		records, summary, err := readText(text, "?user ?ip ?path ?#tokens ?#bytes",
			Options{SortBuffer: 4})
		if shown := fmt.Sprint(summary, err); shown != printable(shown) {
			t.Errorf("control characters in %q", shown)
		}
		if err == nil && (len(records) == 0 || summary.Records != int64(len(records))) {
			t.Errorf("got %d records and %+v", len(records), summary)
		}
		var previous time.Time
		for _, record := range records {
			values := strings.Split(record, "|")
			at := must(time.Parse(time.RFC3339Nano, values[0]))
			rest := strings.Trim(values[len(values)-1], "0123456789")
			if at.Before(previous) || !utf8.ValidString(record) || rest != "" && rest != "." {
				t.Errorf("got %q after %s", record, previous)
			}
			previous = at
		}
	})
}
