package efficiency

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The generated files, relative to this directory.
const (
	resultsFile = "results.tsv"
	pageFile    = "../../../docs/internals/performance.md"
)

// The page's generated part lies between these lines.
const (
	beginMarker = "<!-- begin of the results of: make efficiency WRITE=1 -->\n"
	endMarker   = "<!-- end of the results -->\n"
)

const (
	resultsHeader = "# mean of %d seeds\n# cell\tserved\trequests\tcommands\tmisses\n"
	// maxListed bounds the misses on the page.
	maxListed = 12
)

// generate returns the contents of the generated files, by name.
func generate(results []result, seeds int) map[string]string {
	table := fmt.Sprintf(resultsHeader, seeds)
	for _, r := range results {
		row := fmt.Sprintf("%s\t%.3f\t%.3f\t%.3f\t%s", r.line, r.served, r.requests, r.commands,
			r.misses())
		table += strings.TrimSpace(row) + "\n"
	}
	before, rest, _ := strings.Cut(string(must(os.ReadFile(pageFile))), beginMarker)
	_, after, _ := strings.Cut(rest, endMarker)
	tables := exampleTable(results) + summary(results, seeds)
	return map[string]string{resultsFile: table,
		pageFile: before + beginMarker + tables + endMarker + after}
}

// summary returns a Markdown table with a row for each class of target, and one of the misses.
// The first shows served as a share of each cell's ceiling.
func summary(results []result, seeds int) string {
	text := fmt.Sprintf("\n[results.tsv](../../test/properties/efficiency/results.tsv) "+
		"has all %d workloads, "+
		"each the mean of %d seeds. In summary:\n\n", len(results), seeds) +
		"| workloads | number | target | lowest served | below target |\n" +
		"| --- | ---: | ---: | ---: | ---: |\n"
	classes := []targetClass{nearClass, middleClass, farClass, allowClass, scenarioClass, otherClass}
	for _, class := range classes {
		var served []float64
		for _, r := range results {
			if r.class() == class {
				served = append(served, r.served/r.ceiling())
			}
		}
		if len(served) == 0 {
			continue
		}
		slices.Sort(served)
		target := strings.Replace(fmt.Sprintf("%.2f", class.served), "0.00", "none", 1)
		text += fmt.Sprintf("| %s | %d | %s | %.2f | %d |\n", class.name, len(served), target,
			served[0],
			count(results, func(r result) bool { return r.class() == class && r.missesServed() }))
	}
	text += fmt.Sprintf("\n%d workloads need more Raft commands per decision than their target.\n\n",
		count(results, result.missesCommands))
	misses := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.misses() == "" })
	if len(misses) == 0 || len(misses) > maxListed {
		return text
	}
	text += "| workload | served | commands | missed target |\n| --- | ---: | ---: | --- |\n"
	for _, r := range misses {
		text += fmt.Sprintf("| `%s` | %#.2g | %#.2g | %s |\n", r.line, r.served, r.commands, r.misses())
	}
	return text + "\n"
}

func count(results []result, match func(result) bool) (n int) {
	for _, r := range results {
		if match(r) {
			n++
		}
	}
	return n
}

// published returns the contents of the results file.
func published() (results []result, seeds int) {
	text := string(must(os.ReadFile(resultsFile)))
	must(fmt.Sscanf(text, "# mean of %d seeds", &seeds))
	for line := range strings.Lines(text) {
		if name, numbers, _ := strings.Cut(line, "\t"); line[0] != '#' {
			r := result{cell: must(parseCell(name))}
			must(fmt.Sscan(numbers, &r.served, &r.requests, &r.commands))
			results = append(results, r)
		}
	}
	return results, seeds
}

// checkWrite returns an error if the results of the selected cells do not belong in the results
// file, which has the means of publishedSeeds seeds.
func checkWrite(all, selected []cell, seeds, publishedSeeds int) error {
	unmeasured := make(map[string]bool)
	for _, c := range all {
		unmeasured[c.line] = true
	}
	for _, c := range selected {
		if !slices.ContainsFunc(all, func(listed cell) bool { return listed.line == c.line }) {
			return fmt.Errorf("CELLS has %q; with WRITE=1, it must be a line of cells.txt", c.line)
		}
		delete(unmeasured, c.line)
	}
	if len(unmeasured) > 0 && seeds != publishedSeeds {
		return fmt.Errorf("SEEDS is %d; to write only some cells, it must be %d, as in %s", seeds,
			publishedSeeds, resultsFile)
	}
	return nil
}

// merge returns the latest result of each cell that has one, in the order of the cells.
func merge(cells []cell, known, measured []result) (merged []result) {
	latest := make(map[string]result)
	for _, r := range slices.Concat(known, measured) {
		latest[r.line] = r
	}
	for _, c := range cells {
		if r, ok := latest[c.line]; ok {
			merged = append(merged, r)
		}
	}
	return merged
}

func TestWriteUpdatesOnlyMeasuredCells(t *testing.T) {
	kept, added, changed, removed := cell{line: "a"}, cell{line: "b"}, cell{line: "c"}, cell{line: "d"}
	all := []cell{kept, added, changed}
	served := func(c cell, share float64) result { return result{c, figures{served: share}} }
	got := merge(all, []result{served(kept, 1), served(changed, 1), served(removed, 1)},
		[]result{served(changed, 2), served(added, 3)})
	want := []result{served(kept, 1), served(added, 3), served(changed, 2)}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the merged results are %v, want %v", got, want)
	}
	for name, test := range map[string]struct {
		selected []cell
		seeds    int
		ok       bool
	}{
		"some cells":              {all[:1], 5, true},
		"some cells, other seeds": {all[:1], 1, false},
		"all cells, other seeds":  {all, 1, true},
		"an unlisted cell":        {[]cell{removed}, 5, false},
	} {
		if err := checkWrite(all, test.selected, test.seeds, 5); (err == nil) != test.ok {
			t.Errorf("%s: the error is %v, want success: %t", name, err, test.ok)
		}
	}
}

// TestDocsMatchResults fails if the page shows other figures than the results file. With WRITE=1
// it updates the page.
func TestDocsMatchResults(t *testing.T) {
	for name, want := range generate(published()) {
		if os.Getenv("WRITE") != "" {
			if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if string(must(os.ReadFile(name))) != want {
			t.Errorf("%s is stale; run: make charts", name)
		}
	}
}
