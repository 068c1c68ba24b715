// Package metricsdoc generates docs/reference/metrics.md from the collectors of all components.
// It is below node because the node's collectors are internal to that package.
package metricsdoc

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the metrics reference")

const (
	root         = "../../.."
	pageFile     = root + "/docs/reference/metrics.md"
	templateFile = "metrics.md.tmpl"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// TestMetricsReference fails if the page is stale, or lacks a metric that the source declares.
func TestMetricsReference(t *testing.T) {
	all := collect(t)
	page := render(t, all)
	if *rewrite {
		if err := os.WriteFile(pageFile, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if string(must(os.ReadFile(pageFile))) != page {
		t.Error("docs/reference/metrics.md is stale; run: make docs")
	}
	compareWithSource(t, all)
}

// render executes the template. Its function "table" lists the metrics with the given prefixes that
// no earlier call has listed. A template that is named after a metric adds a note to its help.
func render(t *testing.T, all catalog) string {
	unlisted, page := maps.Clone(all), template.New(templateFile)
	must(page.Funcs(template.FuncMap{"table": func(prefixes ...string) string {
		table := "| metric | type | labels | description |\n| --- | --- | --- | --- |"
		for _, name := range slices.Sorted(maps.Keys(unlisted)) {
			if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
				table += row(name, all[name], page.Lookup(name))
				delete(unlisted, name)
			}
		}
		return table
	}}).ParseFiles(templateFile))
	var text strings.Builder
	if err := page.Execute(&text, nil); err != nil {
		t.Fatal(err)
	}
	for name := range unlisted {
		t.Errorf("%s has no table for %s", templateFile, name)
	}
	for _, note := range page.Templates() {
		if _, ok := all[note.Name()]; !ok && note != page {
			t.Errorf("%s has a note on %s, which does not exist", templateFile, note.Name())
		}
	}
	return strings.TrimSpace(text.String()) + "\n"
}

func row(name string, m metric, note *template.Template) string {
	labels := ""
	if len(m.labels) > 0 {
		labels = "`" + strings.Join(slices.Sorted(slices.Values(m.labels)), "`, `") + "`"
	}
	if note != nil {
		m.help += " " + note.Root.String()
	}
	return fmt.Sprintf("\n| `%s` | %s | %s | %s |", name, m.kind, labels, m.help)
}
