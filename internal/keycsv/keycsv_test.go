package keycsv_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/keycsv"
)

var tenants = budget.Budget{
	Name: "tenants", Keyed: true,
	Limits: []budget.Limit{
		{Metric: "calls", Amount: 10, Per: time.Minute},
		{Metric: "tokens", Kind: budget.KindBucket, Amount: 100, Per: time.Minute},
		{Metric: "tokens", Amount: 100, Align: budget.AlignMonth},
	},
	Plans: []budget.Plan{{Name: "free"}, {Name: "pro"}},
}.Canonical()

func read(file string) (keycsv.File, error) {
	return keycsv.ReadFrom(strings.NewReader(file), tenants, keycsv.Options{Name: "k.csv"})
}

func encode(t *testing.T, e encoding.Encoding, text string) string {
	t.Helper()
	out, err := e.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestVariantsGiveTheSameResult(t *testing.T) {
	const plain = "key,plan,blocked,calls\nmüller,pro,,\n007,,yes,\nbig,free,no,25000\n"
	want := []budget.KeySettings{{Key: "müller", Plan: "pro"}, {Key: "007", Blocked: true},
		{Key: "big", Plan: "free", Overrides: []budget.KeyOverride{{LimitAmount: budget.LimitAmount{
			Metric: "calls", Per: time.Minute, Kind: budget.KindWindow, Amount: 25000}}}}}
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy) string {
		return encode(t, unicode.UTF16(order, bom), with(",", "\t", "\n", "\r\n"))
	}
	for name, file := range map[string]string{
		"plain":              plain,
		"no final newline":   strings.TrimSpace(plain),
		"semicolons":         with(",", ";"),
		"tabs":               with(",", "\t"),
		"separator line":     "sep=|\r\n" + with(",", "|"),
		"byte-order mark":    "\ufeff" + plain,
		"UTF-16LE":           utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE":           utf16(unicode.BigEndian, unicode.UseBOM),
		"Windows-1252":       encode(t, charmap.Windows1252, plain),
		"CRLF":               with("\n", "\r\n"),
		"CR":                 with("\n", "\r"),
		"upper case":         with("key,plan", "Key,PLAN", "calls", "Calls", "pro", "Pro", "yes", "TRUE"),
		"spaces":             with(",", " , ", "\n", " \n"),
		"quotes":             `"` + strings.TrimSuffix(with(",", `","`, "\n", "\"\n\""), `"`),
		"titles":             "Customers; \"Q3\",,,\nKey,,,\n,,,\n\n" + plain,
		"empty rows":         with("\n", "\n\n,,,\n \n"),
		"empty columns":      "," + strings.TrimSuffix(with("\n", ",,\n,"), ","),
		"short rows":         with("pro,,", "pro"),
		"digits as booleans": with("yes", "1", "no", "0"),
		"German":             with(",", ";", "yes", "WAHR", "no", "FALSCH", "25000", "25.000"),
		"thousands":          with("25000", `"25,000"`),
		"decimals":           with(",", "\t", "25000", "25,000.00"),
		"French":             with(",", ";", "25000", "25\u202f000"),
		"full limit name":    with("calls", "Calls / minute"),
		"apostrophe":         with("007", "'007"),
		"text formula":       with("007", `="007"`),
		"appended twice":     plain + "\ufeff" + plain,
		"other columns": "Calls,Notes,Blocked,Plan,Key\n,\"two\nlines\",,pro,müller\n,,x,,007\n" +
			"25000,,,free,big\n",
	} {
		got, err := read(file)
		if err != nil || got.Fields != budget.KeyAll ||
			!slices.EqualFunc(got.Keys, want, budget.KeySettings.Equal) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestOnlyPresentColumnsAreSet(t *testing.T) {
	got, err := keycsv.ReadFrom(strings.NewReader("Customer ID,E-Mail,plan\na,a@example.com,pro\n"),
		tenants, keycsv.Options{KeyColumn: "customer id"})
	if err != nil || got.Fields != budget.KeyPlan || !slices.Equal(got.Ignored, []string{"E-Mail"}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestBadFilesAreRejectedWithLineAndCause(t *testing.T) {
	const head = "key,plan,calls\nfine,pro,\n"
	rounded := head
	for i := range 4 {
		rounded += fmt.Sprintf("12345678901234%d000,pro,\n", i)
	}
	for _, tt := range []struct{ file, want string }{
		{"", "1:1: no header row"},
		{"acme,pro\n", "1:1: no header row"},
		{"key,address\na,b\n", "1:1: no column has a setting"},
		{"key,plan,blokced\n", `1:3: column "blokced": did you mean blocked?`},
		{"key,plan,Plan\n", `1:3: column "plan": column 2 has the same setting`},
		{"key,tokens\n", "exactly one of the limits"},
		{"acme,pro\nkey,plan\nzeta,pro\n", "1:1: this row has a key's settings"},
		{"Title\n\n" + head + "a,gold,\n", `5:2: plan: "gold" is not allowed`},
		{head + "a,proo,\n", "did you mean pro?"},
		{head + ",pro,\n", "3:1: key: missing"},
		{head + "a,,-1\n", `3:3: calls: "-1" is not allowed; use a whole number`},
		{head + "a,,1.5\n", `3:3: calls: "1.5" is not allowed`},
		{head + "a,,1.000\n", "ambiguous"},
		{head + "a,,1,000\n", "3:4: the header has 3 cells and this row has 4"},
		{head + "a;pro;\n", "3:1: the header has 3 cells and this row has 1"},
		{head + "a,,5 burst 3\n", "3:1: limits[0].burst"},
		{head + "fine,free,\n", "3:1: key: \"fine\" is not allowed: line 2 has different settings"},
		{head + "\"a,pro,\nb,pro,\n", "3:1: unclosed or misplaced quote"},
		{head + "1.23E+15,pro,\n", `3:1: key: "1.23E+15" is not allowed: a spreadsheet has converted`},
		{head + "2-Sep,pro,\n", "a spreadsheet has converted"},
		{head + "#NAME?,pro,\n", "a spreadsheet has converted"},
		{rounded, "3:1: all 4 keys with more than 15 digits end in zeros"},
		{head + strings.Repeat("k", 257) + ",pro,\n", "3:1: key:"},
		{"key,blocked\na,maybe\n", `2:2: blocked: "maybe" is not allowed`},
		{head + "ü,pro,\n\xfc,pro,\n", "4:1: the file mixes UTF-8 with another encoding"},
		{head + "\x00", "3:1: the file is binary"},
		{"\xff\xfek\x00e", "1:1: the file is not UTF-8"},
		{"PK\x03\x04", "k.csv: the file is a workbook"},
		{head + strings.Repeat("a,gold,\n", 500), "stopped reading after 100 errors"},
	} {
		if got, err := read(tt.file); !strings.Contains(fmt.Sprint(err), tt.want) || got.Keys != nil {
			t.Errorf("%.60q: got %d keys and %v, want %s", tt.file, len(got.Keys), err, tt.want)
		}
	}
}

var (
	formulaKeys = []string{"=1+1", "+1+1", "-x", "-2+3", "@SUM(A1)", `="x"`, " =1", "'=1", "＝1"}
	plainKeys   = []string{"acme", "'tis", "a,b", "a;=b", `a"b`, "müller", "key", "user-42", "mary",
		"550e8400-e29b-41d4-a716-446655440000", "1042", "007", "+15551234567", "-1001", "1e5", "$5",
		"12345678901234567890", "2024-01-02", "12:30", "1/2", "SEPT2", "TRUE", "50%", "10.0.0.1"}
	// markedKeys are no formulas, but an import would change or reject them without an apostrophe.
	markedKeys = []string{"1.23E+15", "2-Sep", "#N/A", " a", "a ", "'007", "''007", "' a"}
)

// Numeric IDs had an apostrophe, so scripts could not join a report with a table of customers.
func TestOnlyFormulasAreEscaped(t *testing.T) {
	for _, key := range slices.Concat(formulaKeys, plainKeys, markedKeys) {
		want := key
		if slices.Contains(formulaKeys, key) {
			want = "'" + key
		}
		if got := keycsv.Text(key); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, key := range plainKeys {
		var out bytes.Buffer
		err := keycsv.Write(&out, tenants, []budget.KeySettings{{Key: key, Plan: "pro"}})
		if err != nil || strings.Count(out.String(), "'") != strings.Count(key, "'") {
			t.Errorf("the export of %q is %q, %v, want no further apostrophe", key, &out, err)
		}
	}
}

func TestKeysThatSeemRoundedRoundTrip(t *testing.T) {
	var keys []budget.KeySettings
	for _, digit := range "123456789" {
		keys = append(keys, budget.KeySettings{Key: string(digit) + "2345678901234500", Plan: "pro"})
	}
	checkRoundTrip(t, keys)
}

func checkRoundTrip(t *testing.T, keys []budget.KeySettings) {
	t.Helper()
	var out bytes.Buffer
	if err := keycsv.Write(&out, tenants, keys); err != nil {
		t.Fatal(err)
	}
	if got, err := read(out.String()); err != nil ||
		!slices.EqualFunc(got.Keys, keys, budget.KeySettings.Equal) {
		t.Errorf("got %+v, %v, want %+v from\n%s", got.Keys, err, keys, &out)
	}
}

func TestRoundTrip(t *testing.T) {
	var keys []budget.KeySettings
	for _, key := range slices.Concat(formulaKeys, plainKeys, markedKeys) {
		keys = append(keys, budget.KeySettings{Key: key, Plan: "pro"})
	}
	timed := budget.KeySettings{Key: "timed", Blocked: true, BlockedFor: 90 * time.Minute,
		Overrides: []budget.KeyOverride{
			{LimitAmount: budget.LimitAmount{Metric: "calls"}},
			{LimitAmount: budget.LimitAmount{Metric: "tokens", Kind: budget.KindWindow, Amount: 7}},
			{LimitAmount: budget.LimitAmount{Metric: "tokens", Per: time.Minute, Amount: 500, Burst: 20},
				For: 48 * time.Hour},
		}}
	checkRoundTrip(t, append(keys, timed.Canonical(tenants)))
}

// FuzzRead checks that whatever ReadFrom accepts is valid, and survives Write and ReadFrom.
func FuzzRead(f *testing.F) {
	f.Add("key,plan,blocked,calls\nacme,pro,no,\"1,000\"\n'007,,2h,5 for 1d\n")
	f.Add("sep=;\rTitle\rKEY;tokens/month;tokens/1m\r=\"1\";1.000;9 burst 3\r")
	f.Add("\xff\xfek\x00e\x00y\x00\t\x00p\x00l\x00a\x00n\x00")
	f.Fuzz(func(t *testing.T, file string) {
		got, err := read(file)
		if err != nil {
			return
		}
		for i := range got.Keys {
			k := &got.Keys[i]
			if err := k.Validate(tenants); err != nil {
				t.Fatal(err)
			}
			k.BlockedFor = k.BlockedFor.Truncate(time.Second) // Write rounds durations
			for j, o := range k.Overrides {
				k.Overrides[j].For = o.For.Truncate(time.Second)
			}
		}
		checkRoundTrip(t, got.Keys)
	})
}

// FuzzKeyRoundTrip checks that every valid key survives Write and ReadFrom.
func FuzzKeyRoundTrip(f *testing.F) {
	f.Add(`a,="b"`)
	f.Add("' ")
	f.Fuzz(func(t *testing.T, key string) {
		if budget.ValidateKey(true, key) == nil {
			checkRoundTrip(t, []budget.KeySettings{{Key: key, Blocked: true}})
		}
	})
}

// A row with the sums of a sheet used to become a key named Total.
func TestSummaryRowsAreRejected(t *testing.T) {
	const head = "company,key,plan,blocked,calls\nAcme,acme,pro,,2\nBolt,bolt,,,3\n"
	rows := []string{",Total,,,", ",Total,,1,", ",Total,2,,5", ",Subtotal,pro,,5", "Total,2,,,5"}
	for _, label := range summaryLabels {
		rows = append(rows, ","+label+",,,5")
	}
	for _, row := range rows {
		_, err := read(head + row)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "k.csv:4:2: ") ||
			!strings.Contains(got, "summary row") || strings.Contains(got, "\n") {
			t.Errorf("%s: got %v, want one error that names the summary row", row, err)
		}
	}
	for row, want := range map[string]string{
		",'Total,,,5": "Total", `,="Total",,,5`: "Total", ",total,pro,,": "total", ",sum,,yes,": "sum",
		"Total,17,pro,,5": "17", "Total,'17,,,5": "17", ",total-wine,,,5": "total-wine",
		",total:eu,,,5": "total:eu", ",dim sum,,,5": "dim sum", ",summer,,,5": "summer",
		",Total Example,,,3": "Total Example", ",Example Total,pro,,70": "Example Total",
	} {
		if got, err := read(head + row); err != nil || len(got.Keys) != 3 || got.Keys[2].Key != want {
			t.Errorf("%s: got %+v, %v, want the key %s", row, got.Keys, err, want)
		}
	}
}

// Release 0.3.0 exported keys that read like summaries without an apostrophe.
func TestOldExportsImport(t *testing.T) {
	const export = "key,plan,blocked,calls\nAcme,,,70\nTotal Example,,,70\nsum,,,5\ntotal,pro,,9\n"
	if got, err := read(export); err != nil || len(got.Keys) != 4 {
		t.Errorf("got %+v, %v, want four keys", got.Keys, err)
	}
	if _, err := read(export + "Total,,,154\n"); !strings.Contains(fmt.Sprint(err), "summary row") {
		t.Errorf("a sum below an export: got %v, want an error that names the summary row", err)
	}
}

var summaryLabels = []string{"Total", "TOTALS", "Total:", "Grand Total", "Sum", "Sum (3)",
	"Sum of calls", "Subtotal", "Sub-Total", "pro Total", "Average", "Summe", "Gesamtergebnis",
	"Total général", "Totale complessivo", "Итого", "合計", "**Total**"}

func TestKeysThatReadLikeSummariesRoundTrip(t *testing.T) {
	var keys []budget.KeySettings
	for _, key := range append([]string{"'Total", "''sum"}, summaryLabels...) {
		keys = append(keys, budget.KeySettings{Key: key, Blocked: true, BlockedFor: time.Hour})
	}
	checkRoundTrip(t, keys)
}

// endless repeats a text, and counts the bytes that were read.
type endless struct {
	text string
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.text[(e.read+i)%len(e.text)]
	}
	e.read += len(p)
	return len(p), nil
}

// The whole file used to be read, and copied several times, before its first line was checked.
func TestAWrongFileIsRejectedEarly(t *testing.T) {
	const head, most = "key,plan\n", 4 << 20
	for _, tt := range []struct{ start, repeated, want string }{
		{"", "2026-01-02 GET /index.html 200\n", "1:1: no header row"},
		{"", strings.Repeat("x", 500_000) + "\n", "1:1: no header row"},
		{"", "\x00", "1:1: the line is longer than 1 MiB"},
		{"", "k\x00\n\x00", "1:1: the file is binary, or UTF-16 without a byte-order mark"},
		{head, "a", "2:1: the line is longer than 1 MiB"},
		{head + "a,pro\n\n\"b,pro\n", "c,pro\n", "4:1: unclosed or misplaced quote"},
		{head + "\"", "\n", "2:1: unclosed or misplaced quote"},
		{head, "not a row\n", "stopped reading after 100 errors"},
	} {
		rest := &endless{text: tt.repeated}
		_, err := keycsv.ReadFrom(io.MultiReader(strings.NewReader(tt.start), rest), tenants,
			keycsv.Options{})
		if !strings.Contains(fmt.Sprint(err), tt.want) || rest.read > most {
			t.Errorf("%.40q: got %.200v after %d bytes, want %s", tt.repeated, err, rest.read, tt.want)
		}
	}
}

func TestALargeFileIsRejectedByItsSize(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "sparse.csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Truncate(keycsv.MaxFileBytes + 1); err != nil {
		t.Fatal(err)
	}
	_, err = keycsv.ReadFrom(file, tenants, keycsv.Options{})
	if !strings.Contains(fmt.Sprint(err), "larger than 512 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestAReadErrorImportsNothing(t *testing.T) {
	file := io.MultiReader(iotest.OneByteReader(strings.NewReader("key,calls\r\na,5\r\nb,25")),
		iotest.ErrReader(io.ErrUnexpectedEOF))
	got, err := keycsv.ReadFrom(file, tenants, keycsv.Options{})
	if !errors.Is(err, io.ErrUnexpectedEOF) || got.Keys != nil {
		t.Errorf("got %+v, %v", got.Keys, err)
	}
}
