package architecture

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the package table to README.md")

const (
	page     = "README.md"
	pageHead = `# Packages

<!-- Generated from the group_*.go files of this directory. Do not edit; run: make docs -->

This table lists every package of the module, and the project packages that it may import.
The [architecture](../../../docs/internals/architecture.md) explains the groups.

'make test' fails if a package has an import that the table does not list. To add a package or an
import, edit the file of its group in this directory, and run 'make docs'.
`
)

func markdownPage() string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(pageHead, "'", "`"))
	for _, group := range Groups {
		fmt.Fprintf(&b, "\n## %s\n\n", group.Name)
		b.WriteString("| package | responsibility | project imports |\n| --- | --- | --- |\n")
		for _, row := range group.Rows {
			imports := "`" + strings.Join(strings.Fields(row.Imports), "`, `") + "`"
			switch row.Imports {
			case "":
				imports = "none"
			case Any:
				imports = "any"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", row.Package, row.Purpose, imports)
		}
	}
	return b.String()
}

func TestPackageTable(t *testing.T) {
	if *rewrite {
		if err := os.WriteFile(page, []byte(markdownPage()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != markdownPage() {
		t.Error("test/project/architecture/README.md is stale; run: make docs")
	}
}
