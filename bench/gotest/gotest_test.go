package gotest

import (
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// suffix is what benchmarks' names end in here.
func suffix() string {
	if n := runtime.GOMAXPROCS(0); n > 1 {
		return fmt.Sprint("-", n)
	}
	return ""
}

func TestParse(t *testing.T) {
	s := suffix()
	got, err := Parse("goos: linux\n" +
		"=== RUN   BenchmarkA\nBenchmarkA\n" +
		"BenchmarkA" + s + " \t 100\t 12.50 ns/op\t 3 B/op\t 1.2e+06 events/s\n" +
		"BenchmarkB/callers-64" + s + "   7   8 ns/op\n" +
		"BenchmarkSaid something of its own\n" +
		"    c_test.go:12: no redis-server on this machine\n--- SKIP: BenchmarkC" + s + "\n" +
		"--- SKIP: BenchmarkD\nPASS\n")
	if err != nil {
		t.Fatal(err)
	}
	want := Results{
		"BenchmarkA": {Metrics: map[string]float64{
			"ns/op": 12.5, "B/op": 3, "events/s": 1.2e6}},
		"BenchmarkB/callers-64": {Metrics: map[string]float64{"ns/op": 8}},
		"BenchmarkC":            {Skipped: "no redis-server on this machine"},
		"BenchmarkD":            {Skipped: "skipped"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if r, ok := got.Of("BenchmarkC/sub/sub"); !ok || r.Skipped == "" {
		t.Errorf("below a skipped benchmark: got %v, %v", r, ok)
	}
	if r, ok := got.Of("BenchmarkA/sub"); ok {
		t.Errorf("below a measured benchmark: got %v", r)
	}
	for line, want := range map[string]string{
		"BenchmarkA 1 2 ns/op 3":  "without a unit",
		"BenchmarkA 1 many ns/op": `value "many" of ns/op is no number`,
	} {
		if _, err := Parse(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

func TestPatternSelectsExactly(t *testing.T) {
	p := Pattern("BenchmarkA/limits=1", "BenchmarkB/x|y+")
	if want := `^BenchmarkA$/^limits=1$|^BenchmarkB$/^x\|y\+$`; p != want {
		t.Errorf("got %s, want %s", p, want)
	}
	if !regexp.MustCompile(Pattern("BenchmarkA")).MatchString("BenchmarkA") ||
		regexp.MustCompile(Pattern("BenchmarkA")).MatchString("BenchmarkAB") {
		t.Error("the pattern of a name matches another one, or not its own")
	}
}
