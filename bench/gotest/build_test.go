//go:build integration

package gotest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// module writes a module with these files and returns its directory.
func module(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module example.test/m\n\ngo 1.27.0\n"
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestBuildAndRun(t *testing.T) {
	dir := module(t, map[string]string{"m_test.go": `package m

import "testing"

func BenchmarkAdd(b *testing.B) {
	for _, name := range []string{"one", "two"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
			}
			b.ReportMetric(7, "things/s")
		})
	}
}

func BenchmarkAbsent(b *testing.B) { b.Skip("no peer here") }

func BenchmarkBad(b *testing.B) { b.Fatal("it broke") }

func BenchmarkHang(b *testing.B) { block() }

// block waits for what never comes.
func block() {
	go func() {
		for {
		}
	}()
	select {}
}
`})
	ctx := context.Background()
	b, err := Build(ctx, dir, filepath.Join(t.TempDir(), "m.test"))
	if err != nil {
		t.Fatal(err)
	}
	names, err := b.Benchmarks(ctx)
	want := []string{"BenchmarkAdd", "BenchmarkAbsent", "BenchmarkBad", "BenchmarkHang"}
	if err != nil || !reflect.DeepEqual(names, want) {
		t.Errorf("got %v, %v, want %v", names, err, want)
	}
	got, err := b.Run(ctx, time.Minute, "10x", "BenchmarkAdd/two", "BenchmarkAbsent")
	if err != nil || len(got) != 2 || got["BenchmarkAdd/two"].Metrics["things/s"] != 7 ||
		got["BenchmarkAbsent"].Skipped != "no peer here" {
		t.Errorf("got %v, %v", got, err)
	}
	if _, ok := got["BenchmarkAdd/two"].Metrics["allocs/op"]; !ok {
		t.Errorf("allocations were not counted: %v", got)
	}
	_, err = b.Run(ctx, time.Minute, "10x", "BenchmarkBad")
	if err == nil || !strings.Contains(err.Error(), "it broke") {
		t.Errorf("a benchmark that fails: got %v", err)
	}
	_, err = b.Run(ctx, 100*time.Millisecond, "10x", "BenchmarkHang")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a benchmark that hangs: got %v, want that it was killed", err)
	}
}

func TestBuildErrors(t *testing.T) {
	ctx, bin := context.Background(), filepath.Join(t.TempDir(), "x.test")
	dir := module(t, map[string]string{"m.go": "package m\n"})
	if _, err := Build(ctx, dir, bin); !errors.Is(err, ErrNoBenchmarks) {
		t.Errorf("no tests: got %v, want ErrNoBenchmarks", err)
	}
	dir = module(t, map[string]string{"m_test.go": "package m\n\nvar x int = `no`\n"})
	if _, err := Build(ctx, dir, bin); err == nil || !strings.Contains(err.Error(), "m_test.go:3") {
		t.Errorf("no Go: got %v, want the compiler's message", err)
	}
}
