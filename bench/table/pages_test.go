package main

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// The committed pages must show the stored results, so that no figure is edited by hand.
func TestPagesAreCurrent(t *testing.T) {
	rows, err := ReadRows("../rows")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := storedPages("../..", rows)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range pages {
		got, err := os.ReadFile(filepath.Join("../..", name))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is stale (%v); run: make charts", name, err)
		}
	}
}

// The sizing table showed the resources of a run that fell behind its rate without saying so.
func TestSizingMarksAMissedRate(t *testing.T) {
	rows, err := ReadRows("../rows")
	if err != nil {
		t.Fatal(err)
	}
	r, err := readResults("../..", rows)
	if err != nil {
		t.Fatal(err)
	}
	for rate, want := range map[float64]int{20_000: 0, 4000: 2, 3900: 4} {
		for i := range r.figures {
			r.figures[i].ratio = rate
		}
		table, err := r.execute(sizingTemplate, nil)
		if got := bytes.Count(table, []byte("missed the offered rate")); err != nil || got != want {
			t.Errorf("at %g requests a second: got %d marked rows and %v, want %d", rate, got, err, want)
		}
	}
}

func TestResultsRoundTrip(t *testing.T) {
	a := &Row{Package: "p", Benchmark: "A", Metric: "u", Floor: "F", FloorMetric: "u"}
	b := &Row{Package: "p", Benchmark: "B", Metric: "u"}
	added := &Row{Package: "p", Benchmark: "A", Metric: "u", Floor: "G", FloorMetric: "u"}
	want := results{machine: "a machine", figures: []figure{
		{row: a, value: 1.5, floor: 3, ratio: 0.5, low: 0.25, high: 1e9},
		{row: b, absent: "no \"peer\"\there"}}}
	data, err := want.encode()
	if err != nil {
		t.Fatal(err)
	}
	want.figures = append(want.figures, figure{row: added, absent: "not measured yet"})
	got, err := decodeResults(data, rowsOf(want.figures))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v; want %+v", got, err, want)
	}
	// A missing figure must not be published as zero.
	if _, err := got.pages(); err == nil || !strings.Contains(err.Error(), "no result for") {
		t.Errorf("pages without their figures: got %v", err)
	}
}

func TestMergeKeepsOtherRowsAndRejectsAnotherMachine(t *testing.T) {
	a, b := &Row{Benchmark: "A"}, &Row{Benchmark: "B"}
	stored := results{machine: "2026-01-01: 2 cores",
		figures: []figure{{row: a, value: 1}, {row: b, value: 2}}}
	newer := results{machine: "2026-01-02: 8 cores", figures: []figure{{row: b, value: 3}}}
	if err := stored.merge(newer); err == nil || stored.figures[1].value != 2 {
		t.Errorf("another machine: got %v and %+v, want an error and no change", err, stored)
	}
	newer.machine = "2026-01-02: 2 cores"
	want := []figure{{row: a, value: 1}, {row: b, value: 3}}
	if err := stored.merge(newer); err != nil || !reflect.DeepEqual(stored.figures, want) {
		t.Errorf("got %+v and %v, want %+v", stored.figures, err, want)
	}
}
