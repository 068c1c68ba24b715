//go:build integration

package upgrade

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var from = flag.String("upgrade.from", "", "versions, separated by spaces (default: all releases)")

var releaseRow = regexp.MustCompile("(?m)^\\| ([0-9.]+) \\| `([0-9a-f]+)` ")

// releases returns the commits of the selected releases by version, from the changelog's table.
func releases(t *testing.T) map[string]string {
	t.Helper()
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	all := map[string]string{}
	for _, row := range releaseRow.FindAllStringSubmatch(string(changelog), -1) {
		all[row[1]] = row[2]
	}
	if len(all) == 0 {
		t.Fatalf("the changelog has no table of releases: %v", err)
	}
	if *from == "" {
		return all
	}
	selected := map[string]string{}
	for version := range strings.FieldsSeq(*from) {
		if selected[version] = all[version]; all[version] == "" {
			t.Fatalf("-upgrade.from has %q, want a version of %v", version, all)
		}
	}
	return selected
}
