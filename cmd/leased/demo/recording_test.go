package demo

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"

	"github.com/leased-io/leased/test/tier"
)

const header3 = "TIMESTAMP,ContextTokens,GeneratedTokens\n"

// azure has the first rows of the Azure LLM inference trace 2023, code (Microsoft, CC-BY 4.0,
// released with "Splitwise", ISCA 2024).
const azure = header3 + `2023-11-16 18:17:03.9799600,4808,10
2023-11-16 18:17:04.0319600,3180,8
2023-11-16 18:17:04.0781490,110,27
`

// wantRequests fails the test unless text is a recording of these requests.
func wantRequests(t *testing.T, name, text string, want ...Request) {
	t.Helper()
	w, _, err := ReadRecording(strings.NewReader(text))
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for i, r := range want {
		if got := w.Next(); got != r {
			t.Errorf("%s: request %d: got %+v, want %+v", name, i, got, r)
		}
	}
	if again := w.Next(); again.In != want[0].In || again.At <= want[len(want)-1].At {
		t.Errorf("%s: it starts over with %+v", name, again)
	}
}

// TestFormsOfATable: one recording as programs and spreadsheets write it.
func TestFormsOfATable(t *testing.T) {
	change := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(azure) }
	encoded := func(w io.WriteCloser, b *bytes.Buffer) string {
		_, err := io.WriteString(w, azure)
		if err = errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	var zipped, packed bytes.Buffer
	encoder, err := zstd.NewWriter(&packed)
	if err != nil {
		t.Fatal(err)
	}
	utf16 := func(b unicode.BOMPolicy) string {
		text, err := unicode.UTF16(unicode.LittleEndian, b).NewEncoder().String(azure)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	reordered := "GeneratedTokens,ContextTokens,TIMESTAMP\n"
	for line := range strings.Lines(strings.TrimPrefix(azure, header3)) {
		f := strings.Split(strings.TrimSpace(line), ",")
		reordered += f[2] + "," + f[1] + "," + f[0] + "\n"
	}
	for name, text := range map[string]string{
		"as published":  azure,
		"Windows lines": change("\n", "\r\n"),
		"old Mac lines": change("\n", "\r"),
		"a mark":        "\ufeff" + azure,
		"UTF-16":        utf16(unicode.UseBOM),
		"semicolons":    change(",", ";"),
		"tabs":          change(",", "\t"),
		"bars":          change(",", "|"),
		"blanks":        change(",", ", "),
		"quotes":        change(",", `","`, "2023", `"2023`, "TIME", `"TIME`, "\n", "\"\n"),
		"Excel's sep":   "sep=;\r\n" + change(",", ";", "\n", "\r\n"),
		"titles":        "Our traffic\n\nExported 2024-01-01, by us\n" + azure,
		"another order": reordered,
		"case":          strings.ToUpper(header3) + strings.TrimPrefix(azure, header3),
		"names": "start_time,Prompt Tokens,completion-tokens\n" + strings.TrimPrefix(azure,
			header3),
		"an index":       change("TIME", ",TIME", "2023-", "7,2023-"),
		"more columns":   change("\n", ",gpt-4,,\n"),
		"empty rows":     change("\n", "\n,,\n") + ",,\n\n\n",
		"decimals":       change("4808", "4808.0", "110,", "110.000000,"),
		"a T":            change(" 18", "T18"),
		"Z":              change(" 18", "T18", "600,", "600Z,", "490,", "490Z,"),
		"UTC":            change("600,", "600 UTC,", "490,", "490 UTC,"),
		"offsets":        change("600,", "600+00:00,", "490,", "490+00:00,"),
		"another offset": change("16 18", "16 23", "600,", "600+0500,", "490,", "490+0500,"),
		"German dates":   change("2023-11-16", "16.11.2023"),
		"day first":      change("2023-11-16", "16/11/2023"),
		"month first":    change("2023-11-16", "11/16/2023"),
		"slashes":        change("2023-11-16", "2023/11/16"),
		"not in order": header3 + "2023-11-16 18:17:04.0781490,110,27\n" + change(header3, "",
			"2023-11-16 18:17:04.0781490,110,27\n", ""),
		"gzip": encoded(gzip.NewWriter(&zipped), &zipped),
		"zstd": encoded(encoder, &packed),
		"seconds of 1970": header3 + "1700158623.97996,4808,10\n1700158624.03196,3180,8\n" +
			"1700158624.078149,110,27\n",
		"microseconds": header3 + "1700158623979960,4808,10\n1700158624031960,3180,8\n" +
			"1700158624078149,110,27\n",
		"relative, a unit": "time_us,in tokens,ContextTokens,OutputTokens\n0,,4808,10\n" +
			"52000,,3180,8\n98189,,110,27\n",
		"objects": `{"created": "2023-11-16 18:17:03.97996", "prompt_tokens": 4808, "tokens_out": 10}
{"prompt_tokens": 3180, "tokens_out": 8, "created": "2023-11-16 18:17:04.03196", "more": [1]}
{"created": "2023-11-16 18:17:04.078149", "prompt_tokens": "110", "tokens_out": 27.0}`,
		"a list": ` [{"time_ms": 0, "input_tokens": 4808, "output_tokens": 10},
{"time_ms": 52, "input_tokens": 3180, "output_tokens": 8}, {"time_ms": 98.189, "input_tokens": 110,
"output_tokens": 27}]`,
	} {
		wantRequests(t, name, text, Request{In: 4808, Out: 10},
			Request{At: 52 * time.Millisecond, In: 3180, Out: 8},
			Request{At: 98189 * time.Microsecond, In: 110, Out: 27})
	}
}

// TestReleasedFormats has the time layouts, column names and values that version 0.3.0 read.
func TestReleasedFormats(t *testing.T) {
	want := []Request{{In: 4000, Out: 2}, {At: time.Minute, In: 3, Out: 4}}
	check := func(text string) { t.Helper(); wantRequests(t, text, text, want...) }
	first := time.Date(2023, 11, 16, 18, 17, 0, 0, time.UTC)
	for _, layout := range []string{
		"2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 -0700", "2006-01-02 15:04:05 -0700 MST",
		"2006-01-02 15:04", "2006-01-02T15:04Z07:00", "2006/01/02 15:04", "20060102T150405Z0700",
		"20060102T150405", "2.1.2006 15:04", time.RFC1123, time.RFC1123Z, "02/Jan/2006:15:04:05 -0700",
		"2 Jan 2006 15:04:05", "Jan 2, 2006 15:04:05", "1/2/2006 3:04 PM", "2/1/2006 3:04:05 PM",
	} {
		check(header3 + fmt.Sprintf("%q,4000,2\n%q,3,4\n", first.Format(layout),
			first.Add(time.Minute).Format(layout)))
	}
	for _, name := range strings.Fields("arrival_timestamp arrival_time arrived_at start_time " +
		"request_time datetime ts created created_at date") {
		check(name + ",prompt_length,generated_length\n1700000000,4000,2\n1700000060,3,4\n")
		check(name + "_sec,tokens_in,tokens_out\n0,4000,2\n60,3,4\n")
	}
	for _, amount := range []string{"4e3", "4_000", "+4000", "4 000"} {
		check("arrived_at,num_prefill_tokens,num_decode_tokens\n0," + amount + ",2\n60,3,4\n")
	}
	check("time_s,tokens_in,tokens_out\n-30,4000,2\n3e1,3,4\n")
	const object = `{"ts_s": 0, "tokens_in": 4000, "tokens_out": 2}`
	check(object + "\n" + `{"time_s": 60, "tokens_in": 3, "tokens_out": 4}`)
	check(`{"ts": 1700000000, "tokens_in": 4000, "tokens_out": 2}` + "\n" +
		`{"timestamp": 1700000060, "tokens_in": 3, "tokens_out": 4}`)
	wantRequests(t, "another name and unit beyond the sample", object+strings.Repeat("\n", 2<<20)+
		`{"time_ms": 60000, "tokens_in": 3, "tokens_out": 4}`, want...)
	check(object + `{"ts_s": 60, "tokens_in": 3, "tokens_out": 4}`)
	check(object + "\n" + `{"ts_s": 60, "prompt_tokens": 3, "completion_tokens": 4}`)
}

// TestPublicTraces: the forms in which traces of LLM traffic are published.
func TestPublicTraces(t *testing.T) {
	// The Azure LLM inference trace 2024 (Microsoft, CC-BY 4.0).
	wantRequests(t, "Azure 2024", header3+"2024-05-10 00:00:00.009930+00:00,2162,5\n"+
		"2024-05-10 00:00:00.017335+00:00,2399,6\n",
		Request{In: 2162, Out: 5}, Request{At: 7405 * time.Microsecond, In: 2399, Out: 6})
	// Rows made up in the form of BurstGPT: seconds, and failed requests without an answer.
	wantRequests(t, "BurstGPT", "Timestamp,Model,Request tokens,Response tokens,Total tokens,Log "+
		"Type\n"+
		"5,ChatGPT,472,18,490,Conversation log\n5.5,GPT-4,1360,0,1360,API log\n"+
		"9,ChatGPT,0,0,0,Conversation log\n",
		Request{In: 472, Out: 18}, Request{At: 500 * time.Millisecond, In: 1360})
	// The conversation trace of Mooncake (Moonshot AI, Apache-2.0, FAST 2025), with fewer blocks.
	wantRequests(t, "Mooncake",
		`{"timestamp": 0, "input_length": 6758, "output_length": 500, "hash_ids": [0, 1, 2]}`+"\n"+
			`{"timestamp": 3000, "input_length": 7322, "output_length": 490, "hash_ids": [0, 14]}`+"\n",
		Request{In: 6758, Out: 500}, Request{At: 3 * time.Second, In: 7322, Out: 490})
}

// TestBadRecordings: the first thing that is wrong is told, and what may mean two things is
// refused.
func TestBadRecordings(t *testing.T) {
	const row = "2023-11-16 18:17:03.97,4808,10\n"
	for name, tc := range map[string]struct{ text, want string }{
		"empty":     {"", "the file has no requests"},
		"no header": {row + row, "unknown log format, or no header row (2023-11-16 18:17:03.97,4808,10)"},
		"no output": {"time,model,input_tokens\n" + row,
			`the file has no field "output_tokens": its fields are time, model, input_tokens`},
		"columns": {header3 + row + "2023-11-16 18:17:04,1\n",
			"line 3: row has fewer cells than the header.*"},
		"time": {header3 + "noon,1,2\n", "line 2: invalid time (noon)"},
		"month and day": {header3 + "11/12/2023 18:17:04,1,2\n",
			"line 2: the order of day and month is ambiguous (11/12/2023 18:17:04)"},
		"seconds or not": {header3 + "5,1,2\n",
			"line 2: numeric time is not a recent Unix time, so its unit is unknown (5)"},
		"some with a zone": {header3 + row + "2023-11-16 18:17:04Z,1,2\n",
			"line 3: some times have a zone and others have none.*"},
		"text": {header3 + "2023-11-16 18:17:04,many,2\n",
			"line 2: input_tokens is negative or not a number (many)"},
		"thousands": {header3 + "2023-11-16 18:17:04,\"4,808\",2\n", "line 2: ambiguous number.*"},
		"negative": {header3 + "2023-11-16 18:17:04,1,-2\n",
			"line 2: output_tokens is negative or not a number (-2)"},
		"fraction": {header3 + "2023-11-16 18:17:04,1.5,2\n",
			`line 2: input_tokens is "1.5", want a whole number in 0..100000000`},
		"huge": {header3 + "2023-11-16 18:17:04,1,100000001\n",
			`line 2: output_tokens is "100000001", want a whole number in 0..100000000`},
		"nothing asked": {header3 + "2023-11-16 18:17:04,0,0\n",
			"no requests: want at least two, at different times"},
		"too long": {header3 + row + "2025-12-18 18:17:04,1,2\n",
			"the requests range from 2023-11-16 to 2025-12-18: a recording may span at most 400d"},
		"quote": {"\n" + header3 + row + "\"2023,1,2\n",
			"line 4: unclosed or misplaced quote.*"},
		"no time": {header3 + row + row,
			"2 requests have the same time: want at least two, at different times"},
		"a workbook": {"PK\x03\x04\x14\x00",
			"the file is a workbook or a ZIP archive: save it as CSV, or extract it"},
		"zeros":        {strings.Repeat("\x00", 1000), "the file is binary.*"},
		"other object": {`{"a": 1}`, "no time field among a"},
		"a duration is no time": {`{"ts_s": 1, "tokens_in": 1, "tokens_out": 2}` + "\n" +
			`{"request_time_ms": 20, "tokens_in": 1, "tokens_out": 2}`, "line 2: time is missing.*"},
		"cut off": {`[{"ts_s": 1, "input_tokens": 1, "output_tokens": 2}, {"ts_s"`,
			"line 1: not a complete JSON object.*"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := ReadRecording(strings.NewReader(tc.text))
			if err == nil {
				t.Fatal("no error")
			}
			want, cut := strings.CutSuffix(tc.want, ".*")
			if got := err.Error(); got != want && (!cut || !strings.HasPrefix(got, want)) {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

// endless repeats a text for ever, and counts what is read of it.
type endless struct {
	text string
	n    int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.text[e.n%len(e.text)]
		e.n++
	}
	return len(p), nil
}

// TestWrongFilesOfAnySize: a gigabyte without a line end once took all memory.
func TestWrongFilesOfAnySize(t *testing.T) {
	tier.Long(t)
	object := `{"ts_s": 1, "input_tokens": 1, "output_tokens": 2, "x": `
	for name, in := range map[string]io.Reader{
		"zeros":            &endless{text: "\x00"},
		"one line":         &endless{text: "x"},
		"lines":            &endless{text: "words, and more\n"},
		"commas":           &endless{text: ","},
		"quote":            io.MultiReader(strings.NewReader(header3+`"`), &endless{text: "2023\n"}),
		"a row":            io.MultiReader(strings.NewReader(header3), &endless{text: "2,"}),
		"an object":        io.MultiReader(strings.NewReader(object+`"`), &endless{text: "x"}),
		"nested":           io.MultiReader(strings.NewReader(object), &endless{text: "["}),
		"a list of blanks": io.MultiReader(strings.NewReader("["), &endless{text: " "}),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		began := time.Now()
		_, _, err := ReadRecording(in)
		took := time.Since(began)
		runtime.ReadMemStats(&after)
		// It takes well under two seconds, but several with the race detector on a busy machine.
		if used := (after.TotalAlloc - before.TotalAlloc) >> 20; err == nil || took > time.Minute ||
			used > 200 {
			t.Errorf("%s: %v after %s and %d MB", name, err, took, used)
		}
	}
}

// FuzzReadRecording holds that whatever is read as a recording gives requests in the order of their
// time, also when it is repeated. The times of one that is many years long would overflow when it
// starts over, which is why its length is bounded.
func FuzzReadRecording(f *testing.F) {
	f.Add(azure)
	f.Add(header3 + "2023-11-16 18:17:04,0,0\n")
	f.Add("\"")
	f.Add(header3 + "0000-01-01 00:00:00,1,0\n0010-01-01 00:00:00,0,1\n") // ten years
	f.Add(`{"timestamp": 0, "input_length": 1, "output_length": ` +
		`500}{"timestamp":1e3,"input_length":7,"output_length":0}`)
	f.Add("time_s;prompt tokens;response tokens\n1;2;3\n-2,5;1e3;4.0\n")
	f.Fuzz(func(t *testing.T, text string) {
		w, _, err := ReadRecording(strings.NewReader(text))
		if err != nil {
			if fmt.Sprint(err) == "" {
				t.Error("an error without a text")
			}
			return
		}
		last := time.Duration(0)
		for range 100 {
			r := w.Next()
			if r.At < last || r.In < 0 || r.Out < 0 || r.Tokens() < 1 {
				t.Fatalf("request %+v after %s", r, last)
			}
			last = r.At
		}
	})
}

func TestTimesWithoutZoneNeedNoNote(t *testing.T) {
	text := header3 + "2023-11-16 18:17:03,1,2\n2023-11-16 18:17:04,1,2\n"
	if _, notes, err := ReadRecording(strings.NewReader(text)); err != nil || len(notes) > 0 {
		t.Errorf("got %q, %v; want no notes", notes, err)
	}
}
