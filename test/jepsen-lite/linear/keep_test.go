package linear

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkFile checks a history that Keep has saved.
func checkFile(t *testing.T, file string) {
	t.Helper()
	v := Check(readKept(t, file), patience)
	if err := v.Keep(t.ArtifactDir()); err != nil {
		t.Error(err)
	}
	if v.Result != Valid {
		t.Error(v)
	}
}

// readKept reads a file that Keep has written, or a compressed one.
func readKept(t *testing.T, file string) (h History) {
	t.Helper()
	text, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer text.Close()
	var in io.Reader = text
	if filepath.Ext(file) == ".gz" {
		if in, err = gzip.NewReader(text); err != nil {
			t.Fatal(err)
		}
	}
	for lines := json.NewDecoder(in); lines.More(); {
		var op Op
		if err := lines.Decode(&op); err != nil {
			t.Fatalf("%s: operation %d: %v", file, len(h)+1, err)
		}
		h = append(h, op)
	}
	return h
}

// wantKept wants what is kept of an account that is rejected to be whole: judged again from the
// file alone it is rejected again, and the picture shows every call. A rejection that came once in
// hundreds of runs had left a picture of one operation, from which nobody could tell its cause.
func wantKept(t *testing.T, v Verdict) {
	t.Helper()
	dir := t.TempDir()
	if err := v.Keep(dir); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "linear-"+v.Account.Budget)
	if !strings.HasSuffix(strings.Split(v.Why, "\n")[1], "-linear.history="+file+".jsonl") {
		t.Errorf("it does not say how to judge it again: %s", v)
	}
	if again := judged(t, readKept(t, file+".jsonl")); again.Result != v.Result ||
		again.Account != v.Account {
		t.Errorf("got %s, and again %s", v, again)
	}
	picture, err := os.ReadFile(file + ".html")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(picture), `"Annotation":true`); got != len(v.history) {
		t.Errorf("the picture shows %d of %d operations", got, len(v.history))
	}
}
