//go:build integration

package api

import (
	"context"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var write = flag.Bool("write", false, "add what is new to the descriptions; breaks stay breaks")

const root = "../../.."

// load describes the module as it is now.
var load = sync.OnceValues(func() (*Surface, error) {
	// go test reuses a result until a directory changes that the test has read.
	err := filepath.WalkDir(root, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (d.Name() == ".git" || slices.Contains(unpromised, d.Name())) {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return Load(context.Background(), root)
})

// TestExportedAPI fails if a program that was written against an earlier release may no longer
// compile, and names what it would miss. incompatible.txt has exactly the known exceptions.
func TestExportedAPI(t *testing.T) {
	today, err := load()
	if err != nil {
		t.Fatal(err)
	}
	known := readLines(t, "incompatible.txt")
	check(t, "api.txt", func(earlier []string) (broken, added []string) {
		broken, added = today.Compare(earlier)
		for _, line := range known {
			if !slices.Contains(broken, line) {
				t.Errorf("incompatible.txt lists what is not broken: %s", line)
			}
		}
		return slices.DeleteFunc(broken, func(l string) bool { return slices.Contains(known, l) }), added
	})
	if t.Failed() {
		t.Log("If the change is deliberate, list it in incompatible.txt and in the guide.")
	}
}

// TestEveryPackageIsChecked: the check had a list of packages, which missed most of them.
func TestEveryPackageIsChecked(t *testing.T) {
	today, err := load()
	if err != nil {
		t.Fatal(err)
	}
	guide := strings.Join(readLines(t, root+"/docs/reference/compatibility.md"), "\n")
	for path, p := range today.packages {
		if promised(path, p.Name()) && !strings.Contains(guide, "`"+path+"`") {
			t.Errorf("docs/reference/compatibility.md does not list the package %s", path)
		}
	}
	for _, path := range []string{"client/llm", "client/metrics", "fsm", "gateway", "transport"} {
		if p := today.packages[path]; p == nil || !promised(path, p.Name()) {
			t.Errorf("%s is not checked", path)
		}
	}
}

// TestGuideListsIncompatibleChanges compares incompatible.txt with the table in the upgrade guide.
func TestGuideListsIncompatibleChanges(t *testing.T) {
	guide := strings.Join(readLines(t, root+"/docs/reference/compatibility.md"), "\n")
	_, section, _ := strings.Cut(guide, "### Incompatible changes")
	section, _, _ = strings.Cut(section, "\n#")
	var listed, known []string
	for _, row := range regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllStringSubmatch(section, -1) {
		for _, name := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(row[1], -1) {
			listed = append(listed, name[1])
		}
	}
	for _, line := range readLines(t, "incompatible.txt") {
		parts := subject.FindStringSubmatch(line)
		name := parts[1]
		if parts[2] != "" && !slices.Contains(listed, name) { // a member of a type that is still there
			name += "." + parts[2]
		}
		known = append(known, name)
	}
	slices.Sort(listed)
	slices.Sort(known)
	if known = slices.Compact(known); !slices.Equal(listed, known) {
		t.Errorf("the guide lists\n%q, and incompatible.txt has\n%q", listed, known)
	}
}

// subject matches the name that a line describes, and the field or method if it is about one.
var subject = regexp.MustCompile(`^\w+ \(?\*?([\w/]+\.\w+)(?:\) (\w+))?`)

func readLines(t *testing.T, file string) []string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(data)), "\n")
}

// check reports the lines of a description that no longer hold. With -write it adds the new ones.
func check(t *testing.T, file string, compare func(earlier []string) (broken, added []string)) {
	t.Helper()
	earlier := readLines(t, file)
	broken, added := compare(earlier)
	for _, line := range broken {
		t.Errorf("no longer holds: %s", line)
	}
	if !*write {
		t.Logf("%d lines hold, %d are new; a release records those: make api WRITE=1\n%s",
			len(earlier)-len(broken), len(added), strings.Join(added, "\n"))
		return
	}
	all := slices.Concat(earlier, added)
	slices.Sort(all)
	if err := os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o666); err != nil {
		t.Fatal(err)
	}
}
