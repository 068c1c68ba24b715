package jsonscan

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// recorder writes down what a Scanner reads.
type recorder struct {
	strings.Builder
	text string // that is read
}

func (r *recorder) Open(path []byte, kind byte, at int64) {
	if int(at) >= len(r.text) || r.text[at] != kind {
		panic(fmt.Sprintf("%q opens at %d, which is not there", kind, at))
	}
	fmt.Fprintf(r, "%s%c\n", path, kind)
}

func (r *recorder) Value(path []byte, v Value) {
	fmt.Fprintf(r, "%s=%s %d\n", path, v.Text, v.Size)
	if raw := r.text[v.Start:v.End]; v.Kind == '"' && raw[0] != '"' || raw[len(raw)-1] == ' ' {
		panic(fmt.Sprintf("%q is said to be at %d to %d", v.Text, v.Start, v.End))
	}
}

func (r *recorder) Close(path []byte) { fmt.Fprintf(r, "%s.\n", path) }

// scan reads text in pieces of n bytes.
func scan(text string, n int) (string, *Scanner) {
	r := &recorder{text: text}
	s := &Scanner{Handler: r, Part: func(_, _ []byte) {}}
	for rest := []byte(text); len(rest) > 0; {
		piece := rest[:min(n, len(rest))]
		_, _ = s.Write(bytes.Clone(piece))
		rest = rest[len(piece):]
	}
	_ = s.End()
	return r.String(), s
}

func TestPathsAndValues(t *testing.T) {
	const text = `{"a": [1, {"b/c": "x\ny\u00e9\ud83d\ude00"}, []], "": null}  -1.5e3`
	want := "{\na[\na/*=1 1\na/*{\na/*/b\x00c=x\nyé😀 9\na/*.\na/*[\na/*.\na.\n\x00=null 4\n" +
		".\n=-1.5e3 6\n"
	for n := 1; n <= len(text); n++ {
		if got, _ := scan(text, n); got != want {
			t.Fatalf("in pieces of %d: got\n%s\nwant\n%s", n, got, want)
		}
	}
}

// The replacement for an unpaired high surrogate must not overwrite the escape that follows it.
func TestEscapeSequencesMatchEncodingJSON(t *testing.T) {
	parts := strings.Fields(`\" \\ \/ \b \f \n \r \t \u00e9 \ud800 \udc00 x`)
	for _, first := range parts {
		for _, second := range parts {
			text := `"` + first + second + `"`
			var decoded string
			if err := json.Unmarshal([]byte(text), &decoded); err != nil {
				t.Fatal(err)
			}
			want := fmt.Sprintf("=%s %d\n", decoded, len(decoded))
			if got, _ := scan(text, 1); got != want {
				t.Errorf("%s: got %q, want %q", text, got, want)
			}
		}
	}
}

func TestGarbageIsSkippedUntilReset(t *testing.T) {
	for _, text := range []string{
		"[DONE]", "<html>", `{"a" 1}`, `{"a"}`, `{1}`, `]`, `{"a":"\x"}`, `{"a":"\u12g4"}`,
		strings.Repeat("[", maxDepth+1),
	} {
		_, s := scan(text, 3)
		if !s.Broken() {
			t.Errorf("%.20q is taken for JSON", text)
		}
		s.Reset()
		if !s.Idle() {
			t.Errorf("%.20q is remembered after Reset", text)
		}
	}
}

func TestLongValuesAreNotKept(t *testing.T) {
	long := strings.Repeat(`pa\/\n`, 1<<20)
	_, s := scan(`{"`+strings.Repeat("n", 1<<20)+`":"`+long+`"}`, 4096)
	if cap(s.path) > 4*MaxName || len(s.value.Text) != MaxValue || s.value.Size != 4<<20 {
		t.Errorf("%d bytes of names and %d of %d are kept", cap(s.path), len(s.value.Text), s.value.Size)
	}
}

// FuzzScanner compares what is read with encoding/json, however the text is cut.
func FuzzScanner(f *testing.F) {
	f.Add([]byte(`{"usage":{"input_tokens":12},"x":["\u00e9\ud800",true,null,-0.5e+2]}`), uint8(3))
	f.Add([]byte(`"000000000000000000000\ud800\b"`), uint8(191))
	f.Add([]byte(`{"\ud800\/":"\ud800\ud800\n\udc00\""}`), uint8(0))
	f.Add([]byte(`[DONE]`), uint8(1))
	f.Add([]byte(`"`+strings.Repeat(`long \n\u00e9\ud83d\ude00`, 99)+`"`), uint8(200))
	f.Fuzz(func(t *testing.T, text []byte, cut uint8) {
		got, s := scan(string(text), int(cut)+1)
		measured := &recorder{text: string(text)}
		measuring := &Scanner{Handler: measured}
		_, _ = measuring.Write(text)
		_ = measuring.End()
		if measured.String() != got {
			t.Fatalf("measured:\n%s\nread:\n%s", measured, got)
		}
		if whole, _ := scan(string(text), len(text)+1); got != whole {
			t.Fatalf("cut into pieces of %d:\n%s\nwhole:\n%s", int(cut)+1, got, whole)
		}
		if !json.Valid(text) || !utf8.Valid(text) || s.Broken() && bytes.Count(text, []byte("[")) > 99 {
			return
		}
		if !s.Idle() {
			t.Fatalf("%q is valid, and was not read to its end", text)
		}
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		var values, sizes []string
		for {
			token, err := d.Token()
			if err != nil {
				break
			}
			if text, ok := token.(string); ok && len(text) < MaxName {
				values = append(values, text)
			}
		}
		for _, v := range values {
			if v = strings.ReplaceAll(v, "/", "\x00"); !strings.Contains(
				strings.ReplaceAll(got, "/", "\x00"), v) {
				sizes = append(sizes, v)
			}
		}
		if len(sizes) > 0 {
			t.Fatalf("%q are missing in\n%s", sizes, got)
		}
	})
}

var ignore = ValueFunc(func([]byte, Value) {})

// FuzzStrict compares the validation with that of jsontext, however the text is cut.
func FuzzStrict(f *testing.F) {
	long := strings.Repeat("a", 2*MaxValue)
	for _, text := range []string{
		``, ` `, `1`, `01`, `-`, `1.`, `1e999`, `tru`, `truee`, `NaN`, `[-Infinity]`, `{} {}`, `1 2`,
		`{}]`, `[1,]`, `[,1]`, `{"a":1,}`, `{"a":}`, `{'a':1}`, `{"a":1`, `/**/{}`, "\uFEFF{}",
		`"\u12"`, `"\ud800"`, `"\ud800\u12"`, `"\ud800\ud800\udc00"`, "\"\n\"", `"` + long + "\t\"",
		`"` + long + `\x"`, `{"":1,"/":2}`, `{"a":{"a":1},"b":{"a":1}}`, `{"b":{"a":1,"A":2}}`,
		`{"a":1,"b":{},"\u0061":2}`, `[{"a":1,"b":{"c":1},"a":2}]`,
	} {
		f.Add("["+text+"]", uint8(0))
		f.Add(text, uint8(6))
	}
	f.Fuzz(func(t *testing.T, text string, cut uint8) {
		s := &Scanner{Handler: ignore, Strict: true}
		for chunk := range slices.Chunk([]byte(text), int(cut)+1) {
			_, _ = s.Write(chunk)
		}
		err, value := s.End(), jsontext.Value(text)
		lenient := jsontext.AllowInvalidUTF8(true)
		if err == nil && !value.IsValid(lenient, jsontext.AllowDuplicateNames(true)) {
			t.Fatalf("%q is accepted", text)
		}
		// Only short, lower-case names are compared in the same way.
		sameRules := len(text) < MaxName && text == strings.ToLower(text) &&
			!strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf }) &&
			strings.Count(text, `\u`) == strings.Count(text, `\u006`)
		if sameRules && value.IsValid(lenient) != (err == nil) {
			t.Fatalf("%q: got the error %v, unlike jsontext", text, err)
		}
	})
}

func TestStrictErrors(t *testing.T) {
	var many strings.Builder
	for i := range maxMembers {
		fmt.Fprintf(&many, `"%d":0,`, i)
	}
	for text, want := range map[string]string{
		`{"model":1,"MODEL":2}`:         `"model" twice`,
		`{"stream":1,"\u017ftream":2}`:  `"stream" twice`,
		`{"a":1,}`:                      "offset 7",
		"{" + many.String() + `"a":0}`:  "too many members",
		strings.Repeat("[", maxDepth+1): "too many nested",
	} {
		if err := Scan([]byte(text), ignore); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want an error with %s", text, err, want)
		}
	}
}

func TestRewriterReplacesStringsInAnyChunks(t *testing.T) {
	long := strings.Repeat("a", MaxRaw)
	text := ": a \" comment\ndata: [DONE]\n" + `data: {"n":NaN,"id":"@","a":["x"]}` +
		`[{"id":"` + long + `"},{"id":"@"}]{"id":"cut`
	for n := 1; n < len(text); n += 1 + n/8 {
		w := &Rewriter{}
		w.Framed = true
		w.Handler = ValueFunc(func(path []byte, v Value) {
			if string(path) == "id" && w.Raw(v) != nil {
				w.Replace(v, "new")
			}
		})
		var got []byte
		for chunk := range slices.Chunk([]byte(strings.ReplaceAll(text, "@", `\ud83d\ude00`)), n) {
			got = append(got, w.Rewrite(chunk, false)...)
		}
		got = append(got, w.Rewrite(nil, true)...)
		if want := strings.ReplaceAll(text, "@", "new"); string(got) != want {
			t.Fatalf("in chunks of %d: got %.200s, want %.200s", n, got, want)
		}
	}
}
