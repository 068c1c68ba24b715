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
	// These hand-written pages each have a generated table, between the lines below.
	readmeFile     = "README.md"
	deploymentFile = "docs/operations/deployment.md"

	tableBegin = "<!-- begin of the table that `make charts` generates -->\n"
	tableEnd   = "<!-- end of the generated table -->\n"

	// failoverFile records the failover times, which do not come from make bench.
	failoverFile = "docs/internals/verification.md"
)

//go:embed readme.md.tmpl
var readmeTemplate string

//go:embed sizing.md.tmpl
var sizingTemplate string

// withTable returns a hand-written page with its table generated from the recorded results.
func (r results) withTable(root, file, tableTemplate string) ([]byte, error) {
	table, err := r.execute(tableTemplate, template.FuncMap{
		"failover": func(fault string) ([]string, error) {
			return recordedRow(filepath.Join(root, failoverFile), fault)
		},
	})
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return nil, err
	}
	before, rest, hasBegin := bytes.Cut(page, []byte(tableBegin))
	_, after, hasEnd := bytes.Cut(rest, []byte(tableEnd))
	if !hasBegin || !hasEnd {
		return nil, fmt.Errorf("%s: want the lines %q and %q", file, tableBegin, tableEnd)
	}
	return slices.Concat(before, []byte(tableBegin), table, []byte(tableEnd), after), nil
}

// recordedRow returns the columns of the first Markdown table row whose first column is name.
func recordedRow(file, name string) ([]string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(data)) {
		columns := strings.Split(strings.TrimPrefix(line, "|"), "|")
		for i := range columns {
			columns[i] = strings.TrimSpace(columns[i])
		}
		if columns[0] == name {
			return columns, nil
		}
	}
	return nil, fmt.Errorf("%s has no result for %s", file, name)
}
