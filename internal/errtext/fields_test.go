package errtext

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRewordFields(t *testing.T) {
	for message, want := range map[string]string{
		`put "a": name: "!" is not allowed: a name; limits[0].per: 0s is not allowed: 10ms..400d`: `` +
			`put "a": name: "!" is not allowed; use a name` + "\n" +
			`limits[0].per: 0s is not allowed; use 10ms..400d`,
		`set: burst: 7 is not allowed: only with kind bucket; see the help`: `` +
			`set: burst: 7 needs a token bucket: remove burst, or use a limit of kind bucket; see the help`,
		`labels.org: nothing is not allowed: a value, since the key is "{org}"`: `` +
			`labels.org: is missing: give it a value, because the budget's key is "{org}"`,
		`key: "a: b is not allowed: $1" is not allowed: 1..2 bytes`: `` +
			`key: "a: b is not allowed: $1" is not allowed; use 1..2 bytes`,
		`key "a is not allowed: b": blocked`: `key "a is not allowed: b": blocked`,
	} {
		if got := Reword(message); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// TestRewordScriptResults: no rejection in the state machine's scripts reads backwards afterwards.
func TestRewordScriptResults(t *testing.T) {
	scripts, _ := filepath.Glob("../../fsm/testdata/*.txt") // the pattern is well-formed
	checked := 0
	for _, script := range scripts {
		data, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(data)) {
			if !strings.Contains(line, notAllowed) {
				continue
			}
			checked++
			if got := Reword(line); strings.Contains(got, notAllowed) || Reword(got) != got {
				t.Errorf("%s: got %s", script, got)
			}
		}
	}
	if checked < 20 {
		t.Errorf("only %d rejections were found", checked)
	}
}

func TestRulesAvoidWhatOldSDKsSearchFor(t *testing.T) {
	for _, rule := range fieldRules {
		if strings.Contains(rule.text, "concurrency limit") || strings.Contains(rule.text, "no slots") {
			t.Errorf("an SDK of 0.4.0 would misread %q", rule.text)
		}
	}
}
