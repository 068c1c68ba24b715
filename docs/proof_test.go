package docs

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// proofs returns the text of each file of the machine-checked proof, by its name without suffix.
func proofs(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "spec/rocq/*.v"))
	if err != nil || len(files) < 20 {
		t.Fatalf("%d proofs were found: %v", len(files), err)
	}
	found := make(map[string]string, len(files))
	for _, file := range files {
		found[strings.TrimSuffix(filepath.Base(file), ".v")] = read(t, file)
	}
	return found
}

// TestProofNamesWhatIsProved: each theorem and lemma that the pages of the proof name is there.
func TestProofNamesWhatIsProved(t *testing.T) {
	all := proofs(t)
	checked := 0
	for _, m := range regexp.MustCompile("`([A-Z][A-Za-z0-9]+)\\.([A-Za-z_0-9']+)`").
		FindAllStringSubmatch(read(t, "internals/verification.md")+
			read(t, "../spec/proof-details.md"), -1) {
		checked++
		if !regexp.MustCompile(`(?m)^(Theorem|Lemma|Corollary) ` + m[2] + `\b`).MatchString(all[m[1]]) {
			t.Errorf("the proof has no %s.%s", m[1], m[2])
		}
	}
	if checked < 30 {
		t.Errorf("only %d names were found", checked)
	}
}

// TestRulesNameTheirCode: each definition of the rules that are proved names the function that does
// the same, and that function is there.
func TestRulesNameTheirCode(t *testing.T) {
	class, rules, ok := strings.Cut(proofs(t)["Rules"], "Definition leased")
	if !ok {
		t.Fatal("Rules.v does not define leased")
	}
	r := newResolver(t)
	field := regexp.MustCompile(`(?m)^  (\w+) +: .*;|^  (\w+) +: .*}\.`)
	fields := field.FindAllStringSubmatch(class, -1)
	if len(fields) != 11 {
		t.Errorf("%d definitions were found, want 11", len(fields))
	}
	for _, f := range fields {
		name := f[1] + f[2]
		names := regexp.MustCompile(`(?m)^  ` + name + ` .*:= .*\(\* ([\w./]+) \*\)$`)
		m := names.FindStringSubmatch(rules)
		switch {
		case m == nil:
			t.Errorf("Rules.v: %s names no function", name)
		case !r.known(m[1]):
			t.Errorf("Rules.v: %s names %s, which is not there", name, m[1])
		}
	}
}
