//go:build integration

package main

import (
	"bytes"
	"context"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// module is a module with benchmarks whose figures are known.
var module = map[string]string{
	"go.mod": "module example.test/m\n\ngo 1.27.0\n",
	"a/a_test.go": `package a

import "testing"

func one(b *testing.B, metric float64) {
	for b.Loop() {
	}
	b.ReportMetric(metric, "things/s")
}

func BenchmarkFloor(b *testing.B) { one(b, 1000) }
func BenchmarkFast(b *testing.B)  { one(b, 2500) }
func BenchmarkSlow(b *testing.B)  { b.Run("sub", func(b *testing.B) { one(b, 1200) }) }
func BenchmarkPeer(b *testing.B)  { b.Skip("no peer here") }
`,
	"bad/bad_test.go": `package bad

import "testing"

func BenchmarkBad(b *testing.B) { b.Fatal("it broke") }
`,
	"broken/broken_test.go": "package broken\n\nfunc BenchmarkX() { no }\n",
}

// play has the table made of the rows, and returns it, what was said beside it and the exit code.
func play(t *testing.T, rows ...string) (page, said string, code int) {
	t.Helper()
	root, files := t.TempDir(), fstest.MapFS{}
	for name, text := range module {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	code = run(context.Background(), []string{"-root", root, "-rows", write(t, rows...),
		"-rounds", "3", "-benchtime", "1x"}, &stdout, &stderr)
	return stdout.String(), stderr.String(), code
}

func TestTable(t *testing.T) {
	page, said, code := play(t,
		"S;fast;a;BenchmarkFast;things/s;BenchmarkFloor;things/s;>=2.5;y;a note",
		"S;slow;a;BenchmarkSlow/sub;things/s;BenchmarkFloor;things/s;>=2.5;n;",
		"S;plain;a;BenchmarkFloor;things/s;-;-;>=1,000;n;",
		"S;peer;a;BenchmarkFast;things/s;BenchmarkPeer;things/s;>=2.5;n;")
	if code != exitDone {
		t.Fatalf("exit code %d:\n%s", code, said)
	}
	for _, want := range []string{
		"\n\n## S\n\n| measurement | result | baseline | ratio | target | benchmark | note |\n| ---",
		"| fast | 2,500 things/s | 1,000 things/s | 2.5 | >=2.5 met | ",
		"| slow | 1,200 things/s | 1,000 things/s | 1.2 | >=2.5 MISSED | ",
		"| plain | 1,000 things/s |  |  | >=1,000 things/s met |",
		"| peer |  |  |  | >=2.5 absent | ", "| no peer here |\n",
		"| `a BenchmarkSlow/sub` |", " | a note |\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

// A benchmark that fails and a package that does not build cost their own rows, and the exit
// code says so.
func TestFailuresAreInTheTable(t *testing.T) {
	page, said, code := play(t,
		"S;bad;bad;BenchmarkBad;ns/op;-;-;-;n;",
		"S;broken;broken;BenchmarkX;ns/op;-;-;<=1;n;",
		"S;fast;a;BenchmarkFast;things/s;BenchmarkFloor;things/s;-;n;")
	if code != exitFailed || !strings.Contains(said, "it broke") ||
		!strings.Contains(said, "wrong signature") {
		t.Errorf("exit code %d, want %d:\n%s", code, exitFailed, said)
	}
	for _, want := range []string{"| bad |  |  |  | FAILED |",
		"| broken |  |  |  | <=1 ns FAILED |", "| fast | 2,500 things/s |"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

// A row that names what is not there is refused, with its place.
func TestRowsWithoutBenchmark(t *testing.T) {
	refused := func(want []string, rows ...string) {
		t.Helper()
		page, said, code := play(t, rows...)
		for _, want := range want {
			if code != exitInput || !strings.Contains(said, want) || page != "" {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, exitInput, want, said)
			}
		}
	}
	refused([]string{"area.tsv:1: a has no benchmark BenchmarkGone",
		"area.tsv:2: a has no benchmark BenchmarkNo"},
		"S;w;a;BenchmarkGone;ns/op;-;-;-;n;", "S;w;a;BenchmarkFast;ns/op;BenchmarkNo;ns/op;-;n;")
	refused([]string{"area.tsv:1: a has no benchmark BenchmarkSlow/other",
		"area.tsv:2: BenchmarkFast does not print grants/s, but ["},
		"S;w;a;BenchmarkSlow/other;ns/op;-;-;-;n;", "S;w;a;BenchmarkFast;grants/s;-;-;-;n;")
}
