package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// results are the figures of one run. bench/results.tsv stores them, so that the pages can be
// regenerated without measuring again.
type results struct {
	// machine is the date and the machine of the run.
	machine string
	figures []figure
}

// resultColumns are the columns of bench/results.tsv, after a first line that holds the machine.
// The first four identify the row.
var resultColumns = []string{"package", "benchmark", "metric", "baseline-benchmark",
	"value", "baseline", "ratio", "low", "high", "absent"}

func resultKey(r *Row) []string { return []string{r.Package, r.Benchmark, r.Metric, r.Floor} }

func (f *figure) numbers() []*float64 {
	return []*float64{&f.value, &f.floor, &f.ratio, &f.low, &f.high}
}

// encode returns the contents of bench/results.tsv.
func (r results) encode() ([]byte, error) {
	records := [][]string{{r.machine}, resultColumns}
	for _, f := range r.figures {
		record := resultKey(f.row)
		for _, n := range f.numbers() {
			record = append(record, strconv.FormatFloat(*n, 'f', -1, 64))
		}
		records = append(records, append(record, f.absent))
	}
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	w.Comma = '\t'
	err := w.WriteAll(records)
	return b.Bytes(), err
}

// readResults returns the stored results.
func readResults(root string, rows []*Row) (results, error) {
	data, err := os.ReadFile(filepath.Join(root, resultsFile))
	if err != nil {
		return results{}, err
	}
	r, err := decodeResults(data, rows)
	if err != nil {
		return r, fmt.Errorf("%s: %w", resultsFile, err)
	}
	return r, nil
}

// merge replaces the figures of the rows that newer has. The pages name one machine for all
// figures, so only the date may differ.
func (r results) merge(newer results) error {
	_, stored, _ := strings.Cut(r.machine, ": ")
	if _, this, _ := strings.Cut(newer.machine, ": "); this != stored {
		return fmt.Errorf("the machine is %q, must be that of %s, %q; or measure all rows",
			this, resultsFile, stored)
	}
	for _, f := range newer.figures {
		r.figures[slices.Index(rowsOf(r.figures), f.row)] = f
	}
	return nil
}

// decodeResults returns a figure for each row. A row that was added after the run is absent.
func decodeResults(data []byte, rows []*Row) (results, error) {
	reader := csv.NewReader(bytes.NewReader(data))
	reader.Comma, reader.FieldsPerRecord = '\t', -1
	records, err := reader.ReadAll()
	if err != nil {
		return results{}, err
	}
	if len(records) < 2 {
		return results{}, errors.New("want a line with the machine and a line with the column names")
	}
	r := results{machine: records[0][0]}
	for _, row := range rows {
		f, key := figure{row: row, absent: "not measured yet"}, resultKey(row)
		for _, record := range records[2:] {
			if len(record) != len(resultColumns) {
				return r, fmt.Errorf("%q: want the columns %s", record, strings.Join(resultColumns, ", "))
			}
			if !slices.Equal(record[:len(key)], key) {
				continue
			}
			f.absent = record[len(record)-1]
			for i, n := range f.numbers() {
				if *n, err = strconv.ParseFloat(record[len(key)+i], 64); err != nil {
					return r, fmt.Errorf("%s: %w", row.Benchmark, err)
				}
			}
		}
		r.figures = append(r.figures, f)
	}
	return r, nil
}

// missed reports whether the measurement of a benchmark's metric misses a target.
func (r results) missed(benchmark, metric string) bool {
	return slices.ContainsFunc(r.figures, func(f figure) bool {
		return f.row.Benchmark == benchmark && f.row.Metric == metric && f.verdict() == "MISSED"
	})
}

// value returns the first measurement of a benchmark's metric, as a figure or as a baseline.
func (r results) value(benchmark, metric string) (float64, error) {
	for _, f := range r.figures {
		switch {
		case f.absent != "" || f.failed != nil:
		case f.row.Benchmark == benchmark && f.row.Metric == metric:
			return f.value, nil
		case f.row.Floor == benchmark && f.row.FloorMetric == metric:
			return f.floor, nil
		}
	}
	return 0, fmt.Errorf("no result for %s in %s", benchmark, metric)
}

// ratio returns the median ratio of a benchmark's metric to its baseline.
func (r results) ratio(benchmark, metric string) (float64, error) {
	for _, f := range r.figures {
		if f.absent == "" && f.failed == nil && f.row.Floor != "" &&
			f.row.Benchmark == benchmark && f.row.Metric == metric {
			return f.ratio, nil
		}
	}
	return 0, fmt.Errorf("no result for the ratio of %s in %s", benchmark, metric)
}
