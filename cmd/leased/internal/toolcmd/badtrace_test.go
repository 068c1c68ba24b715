package toolcmd

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/trace"
)

// badLine is the number of the line that the tests replace.
const badLine = 10

// brokenLines are invalid lines, with the expected errors.
var brokenLines = map[string]struct{ text, want string }{
	"garbage":         {"hello\n", `not a JSON object`},
	"an empty line":   {"\n", `not a JSON object`},
	"binary garbage":  {"\x00\xff\x1f\x8b\n", `not a JSON object`},
	"another value":   {"[1]\n", `not a JSON object`},
	"a piece of JSON": {`{"kind":"admit","at":1,"n` + "\n", `not JSON: .*`},
	"two values":      {`{"kind":"drop","at":1}{}` + "\n", `more than one JSON value in the line`},
	"a field twice":   {`{"kind":"drop","at":1,"at":2}` + "\n", `field "at" twice`},
	"a null":          {`{"kind":"drop","at":null}` + "\n", `field "at" is null: leave it out`},
	"an unknown field": {`{"kind":"drop","at":1,"colour":"red"}` + "\n",
		`unknown field "colour"`},
	"an unknown kind": {`{"kind":"steal","at":1}` + "\n", `unknown kind "steal"`},
	"no kind":         {`{"at":1}` + "\n", `unknown kind ""`},
	"a text for a number": {`{"kind":"drop","at":"now"}` + "\n",
		`field "at" is "now", want .*`},
	"a fraction": {`{"kind":"drop","at":1.5}` + "\n", `field "at" is 1.5, want .*`},
	"a number out of range": {`{"kind":"drop","at":9223372036854775808}` + "\n",
		`field "at" is 9223372036854775808, want .*`},
	"a second header": {`{"kind":"header","at":1}` + "\n", `a second header`},
	"an empty gap":    {`{"kind":"gap","at":1}` + "\n", `a gap of 0 events; .*`},
	"a node's event":  {`{"kind":"roll","at":1}` + "\n", `.* does not belong in a client trace`},
	"a long line": {`{"kind":"drop","at":1,"key":"` + strings.Repeat("x", trace.MaxLine) + "\"}\n",
		`a line of more than 16384 bytes`},
}

// brokenHeaders are invalid edits of a header, with the expected errors.
var brokenHeaders = map[string]struct{ from, to, want string }{
	"another version": {`"version":2`, `"version":3`,
		`version 3; this reader knows versions 1 to 2`},
	"no version":     {`"version":2,`, ``, `version 0; this reader knows versions 1 to 2`},
	"unknown role":   {`"role":"fleet"`, `"role":"door"`, `role "door"; .*`},
	"no clock":       {`"clock"`, `"key"`, `the header must name run, recorder and clock`},
	"another run":    {`"run":"r"`, `"run":"other"`, `the file is of run "other", .*`},
	"no header":      {`"kind":"header"`, `"kind":"send"`, `the first line is a send, not a header`},
	"too much drift": {`"clock"`, `"drift_ppm":1000000,"clock"`, `drift_ppm 1000000; .*`},
}

// fleetFile writes a recorded run into a directory, and returns the path and content of the
// client's file.
func fleetFile(t *testing.T) (path string, text []byte) {
	t.Helper()
	run := recorded(t, "leased window")
	f := run.clients()[0]
	return filepath.Join(run.write(t), f.name), f.bytes(t)
}

// replaceFleetFile is fleetFile with a suffix added to the file's name, and its content changed.
func replaceFleetFile(t *testing.T, suffix string, change func([]byte) []byte) string {
	t.Helper()
	path, text := fleetFile(t)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, path+suffix, change(text))
	return path + suffix
}

// wantRejected checks the directory of a file and wants an error that names the file and line.
func wantRejected(t *testing.T, path, line, reason string) {
	t.Helper()
	r := leased(t, "", "trace", "check", filepath.Dir(path))
	r.WantError(t, cli.ExitUsage, regexp.QuoteMeta(path)+":"+line+": "+reason)
}

func TestBrokenLinesAreNamed(t *testing.T) {
	for name, broken := range brokenLines {
		t.Run(name, func(t *testing.T) {
			path, text := fleetFile(t)
			lines := bytes.SplitAfter(text, []byte("\n"))
			lines[badLine-1] = []byte(broken.text)
			clitest.WriteFile(t, path, bytes.Join(lines, nil))
			wantRejected(t, path, strconv.Itoa(badLine), broken.want)
		})
	}
	t.Run("a line after the end", func(t *testing.T) {
		path, text := fleetFile(t)
		clitest.WriteFile(t, path, append(text, `{"kind":"drop","at":1}`+"\n"...))
		last := bytes.Count(text, []byte("\n")) + 1
		wantRejected(t, path, strconv.Itoa(last), "a line after the end line")
	})
	t.Run("a fleet's event", func(t *testing.T) {
		run := recorded(t, "leased window")
		node := run.nodes()[:1]
		node.insertAfter(ofKind(trace.KindHeader), trace.Event{Kind: trace.KindAdmit})
		path := filepath.Join(run.write(t), node[0].name)
		wantRejected(t, path, "2", ".* does not belong in a node's file")
	})
}

func TestBrokenHeadersAreNamed(t *testing.T) {
	for name, broken := range brokenHeaders {
		t.Run(name, func(t *testing.T) {
			path, text := fleetFile(t)
			header, rest, _ := bytes.Cut(text, []byte("\n"))
			changed := bytes.Replace(header, []byte(broken.from), []byte(broken.to), 1)
			if bytes.Equal(changed, header) {
				t.Fatalf("%s has no %s", header, broken.from)
			}
			clitest.WriteFile(t, path, bytes.Join([][]byte{changed, rest}, []byte("\n")))
			if name == "another run" {
				// The first file in name order determines the run.
				other := filepath.Join(filepath.Dir(path), "z.jsonl")
				if err := os.Rename(path, other); err != nil {
					t.Fatal(err)
				}
				path = other
			}
			wantRejected(t, path, "1", broken.want)
		})
	}
	t.Run("two runs", func(t *testing.T) {
		run := recorded(t, "leased window")
		last := run.nodes()[2]
		last.events[0].Run = "other"
		path := filepath.Join(run.write(t), last.name)
		wantRejected(t, path, "1",
			`the file is of run "other", and .* of run "r": pass the files of one run`)
	})
}

func TestBrokenFilesAreNamed(t *testing.T) {
	for name, test := range map[string]struct {
		suffix     string
		change     func(text []byte) []byte
		line, want string
	}{
		"empty": {"", func([]byte) []byte { return nil }, "1",
			"no header: the file is empty, or ends in its first line"},
		"binary": {"", func([]byte) []byte { return bytes.Repeat([]byte{0, 0xff}, 20_000) }, "1",
			"a line of more than 16384 bytes"},
		"torn in its header": {"", func(text []byte) []byte { return text[:20] }, "1",
			"no header: the file is empty, or ends in its first line"},
		"garbage after the frames": {".zst", func(text []byte) []byte {
			return append(zstd.EncodeTo(nil, text), "rubbish, not a frame"...)
		}, `\d+`, "compressed data: .*"},
		"compressed, a byte changed": {".zst", func(text []byte) []byte {
			data := zstd.EncodeTo(nil, text)
			data[len(data)-2] ^= 1 // of the checksum
			return data
		}, `\d+`, "compressed data: .*"},
		"compressed, empty": {".zst", func([]byte) []byte { return nil }, "1",
			"no header: the file is empty, or ends in its first line"},
	} {
		t.Run(name, func(t *testing.T) {
			path := replaceFleetFile(t, test.suffix, test.change)
			wantRejected(t, path, test.line, test.want)
		})
	}
}

// TestTruncatedFilesAreAccepted covers the files of a crashed process, which may end inside a line
// or a compressed frame.
func TestTruncatedFilesAreAccepted(t *testing.T) {
	for name, test := range map[string]struct {
		suffix string
		change func(text []byte) []byte
	}{
		"a line": {"", func(text []byte) []byte {
			half := bytes.IndexByte(text[len(text)/2:], '\n') + len(text)/2
			return text[:half+10]
		}},
		"a frame": {".zst", func(text []byte) []byte {
			half := bytes.IndexByte(text[len(text)/2:], '\n') + len(text)/2 + 1
			data := append(zstd.EncodeTo(nil, text[:half]), zstd.EncodeTo(nil, text[half:])...)
			return data[:len(data)-1]
		}},
		"between lines": {"", func(text []byte) []byte {
			return text[:bytes.LastIndex(text, []byte(`{"kind":"end"`))]
		}},
	} {
		t.Run(name, func(t *testing.T) {
			path := replaceFleetFile(t, test.suffix, test.change)
			r := leased(t, "", "trace", "check", "--verbose", filepath.Dir(path))
			if r.Code != cli.ExitOK || r.Err != "" || !strings.HasPrefix(r.Out, "VALID: ") ||
				!strings.Contains(r.Out, "but the check is partial.\n") ||
				!strings.Contains(r.Out, "crashed or had not stopped ("+filepath.Base(path)) {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestMissingTracesAreNamed(t *testing.T) {
	path, _ := fleetFile(t)
	dir := filepath.Dir(path)
	empty := t.TempDir()
	dangling := filepath.Join(t.TempDir(), "dangling.jsonl")
	dirLink := filepath.Join(t.TempDir(), "directory.jsonl")
	for link, target := range map[string]string{dangling: "nowhere", dirLink: dir} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct{ path, want string }{
		"a directory without traces": {empty, `holds no \.jsonl or \.jsonl\.zst file`},
		"a missing file":             {filepath.Join(empty, "x.jsonl"), `: no such file or directory`},
		"a missing directory":        {filepath.Join(empty, "x"), `: no such file or directory`},
		"a file as a directory": {filepath.Join(path, "x.jsonl"),
			`: not a directory`},
		"a dangling link":       {dangling, `: no such file or directory`},
		"a link to a directory": {filepath.Dir(dirLink), `directory.jsonl: is a directory`},
	} {
		t.Run(name, func(t *testing.T) {
			// The valid trace must not be checked without the missing one.
			r := leased(t, "", "trace", "check", dir, test.path)
			r.WantError(t, cli.ExitUsage, `.*`+regexp.QuoteMeta(test.path)+`.*`+test.want)
		})
	}
}
