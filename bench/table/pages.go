package main

import (
	"bytes"
	_ "embed"
	"os"
	"path/filepath"
	"text/template"
)

// The files that are written, relative to the repository's root.
const (
	resultsFile = "bench/results.tsv"
	tableFile   = "bench/README.md"
	summaryFile = "docs/internals/benchmarks.md"
	chartFile   = "docs/images/throughput.svg"
)

//go:embed benchmarks.md.tmpl
var summaryTemplate string

// pages returns the contents of each file that is generated from the results.
func (r results) pages() (map[string][]byte, error) {
	summary, err := r.summary()
	if err != nil {
		return nil, err
	}
	chart, err := r.chart()
	if err != nil {
		return nil, err
	}
	return map[string][]byte{tableFile: r.table(), summaryFile: summary, chartFile: chart}, nil
}

// table returns the page with all figures and their targets.
func (r results) table() []byte {
	page := bytes.NewBufferString(head + r.machine + "\n")
	writeTables(page, r.figures)
	return page.Bytes()
}

// summary returns the page for users.
func (r results) summary() ([]byte, error) {
	return r.execute(summaryTemplate, nil)
}

// execute fills in a template, which may call more functions than those for the results.
func (r results) execute(text string, more template.FuncMap) ([]byte, error) {
	t, err := template.New("page").Funcs(more).Funcs(template.FuncMap{
		"missed": r.missed,
		"figure": func(benchmark, metric string) (string, error) {
			v, err := r.value(benchmark, metric)
			return human(v, metric), err
		},
		"relative": func(benchmark, metric string) (string, error) {
			v, err := r.ratio(benchmark, metric)
			return significant(v), err
		},
		"number": func(benchmark, metric string) (string, error) {
			v, err := r.value(benchmark, metric)
			return significant(v), err
		},
	}).Parse(text)
	if err != nil {
		return nil, err
	}
	var page bytes.Buffer
	err = t.Execute(&page, r.machine)
	return page.Bytes(), err
}

// save stores the results and generates the pages from them.
func (r results) save(root string) error {
	data, err := r.encode()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(root, resultsFile), data, 0o644); err != nil {
		return err
	}
	return render(root, rowsOf(r.figures))
}

// update is save for the results of some of the rows. It keeps the stored results of the others.
func (r results) update(root string, rows []*Row) error {
	stored, err := readResults(root, rows)
	if err == nil {
		err = stored.merge(r)
	}
	if err != nil {
		return err
	}
	return stored.save(root)
}

func rowsOf(figures []figure) (rows []*Row) {
	for _, f := range figures {
		rows = append(rows, f.row)
	}
	return rows
}

// storedPages returns the pages for the stored results.
func storedPages(root string, rows []*Row) (map[string][]byte, error) {
	r, err := readResults(root, rows)
	if err != nil {
		return nil, err
	}
	pages, err := r.pages()
	if err != nil {
		return nil, err
	}
	if pages[readmeFile], err = r.withTable(root, readmeFile, readmeTemplate); err != nil {
		return nil, err
	}
	pages[deploymentFile], err = r.withTable(root, deploymentFile, sizingTemplate)
	return pages, err
}

// render writes the pages for the stored results.
func render(root string, rows []*Row) error {
	pages, err := storedPages(root, rows)
	if err != nil {
		return err
	}
	for name, data := range pages {
		if err := os.WriteFile(filepath.Join(root, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
