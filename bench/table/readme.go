package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
)

const (
	readmeFile = "README.md"
	// The performance table of the README is between these lines.
	readmeBegin = "<!-- begin of the table that `make charts` generates -->\n"
	readmeEnd   = "<!-- end of the generated table -->\n"

	// The results that do not come from make bench are recorded in these files.
	efficiencyFile = "test/efficiency/results.tsv"
	failoverFile   = "docs/internals/verification.md"
)

//go:embed readme.md.tmpl
var readmeTemplate string

// readme returns the README with its performance table generated from the recorded results.
func (r results) readme(root string) ([]byte, error) {
	table, err := r.execute(readmeTemplate, template.FuncMap{
		"efficiency": func(workload string) ([]string, error) {
			return recordedRow(filepath.Join(root, efficiencyFile), "\t", workload)
		},
		"failover": func(fault string) ([]string, error) {
			return recordedRow(filepath.Join(root, failoverFile), "|", fault)
		},
	})
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(root, readmeFile))
	if err != nil {
		return nil, err
	}
	before, rest, hasBegin := bytes.Cut(page, []byte(readmeBegin))
	_, after, hasEnd := bytes.Cut(rest, []byte(readmeEnd))
	if !hasBegin || !hasEnd {
		return nil, fmt.Errorf("%s: want the lines %q and %q", readmeFile, readmeBegin, readmeEnd)
	}
	return slices.Concat(before, []byte(readmeBegin), table, []byte(readmeEnd), after), nil
}

// recordedRow returns the columns of the first row of a table whose first column is name.
func recordedRow(file, separator, name string) ([]string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(data)) {
		columns := strings.Split(strings.TrimPrefix(line, separator), separator)
		for i := range columns {
			columns[i] = strings.TrimSpace(columns[i])
		}
		if columns[0] == name {
			return columns, nil
		}
	}
	return nil, fmt.Errorf("%s has no result for %s", file, name)
}
