//go:build integration && unix

package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// setup creates a repository in which the step "lint" has the input "src". It fails if src/bad
// exists, and edits its input if the file "edit" exists.
const setup = `
git init -q . && mkdir src && cp -R "$SCRIPTS" .ci
echo 'lint src' >.ci/inputs
echo '*.log' >.gitignore
echo one >src/a
printf 'lint:\n\ttest ! -e src/bad\n\ttest ! -e edit || echo two >src/a\nunit:\n' >Makefile
git add . && git -c user.name=test -c user.email=test@example.com commit -qm first
lint() { .ci/steps ci lint >>earlier.log || true; }
`

func TestSteps(t *testing.T) {
	const (
		ran        = `ok .* make lint\n`
		failed     = `FAILED .* make lint\n`
		passedHere = `skipped .* make lint \(passed here before`
		sameAsBase = `skipped .* make lint \(same inputs as HEAD\)`
	)
	for _, c := range []struct{ name, before, want string }{
		{"new machine", "", ran},
		{"no change", "lint", passedHere},
		{"another file changed", "lint; touch other src/ignored.log", passedHere},
		{"another checkout", "lint; git clone -q . copy; cd copy", passedHere},
		{"edited file", "lint; echo two >src/a", ran},
		{"untracked file", "lint; touch 'src/new file'", ran},
		{"renamed file", "lint; mv src/a src/b", ran},
		{"earlier failure", "touch src/bad; lint", failed},
		{"edited during the step", "touch edit; lint; rm edit; git checkout -q src", ran},
		{"CI_ALL", "lint; export CI_ALL=1 CI_BASE=HEAD", ran},
		{"STEPS", "lint; export STEPS='lint unit'", ran},
		{"no repository", "lint; rm -rf .git", ran},
		{"stale input", "echo 'lint gone' >>.ci/inputs", failed},
		{"base", "export CI_BASE=HEAD", sameAsBase},
		{"base is not remembered", "CI_BASE=HEAD lint", ran},
		{"edited since the base", "export CI_BASE=HEAD; echo two >src/a", ran},
		{"untracked since the base", "export CI_BASE=HEAD; touch src/b", ran},
		{"unknown base", "export CI_BASE=missing", ran},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := run(t, setup+c.before+"\n.ci/steps ci lint,unit")
			if (err != nil) != (c.want == failed) {
				t.Errorf("got the error %v", err)
			}
			for _, want := range []string{c.want, `ok .* make unit\n`} {
				if !regexp.MustCompile(`\n  ` + want).MatchString(out) {
					t.Errorf("the summary does not match %q:\n%s", want, out)
				}
			}
		})
	}
}

// run runs a script in an empty directory, with an empty cache and no settings of the outer CI run.
func run(t *testing.T, script string) (string, error) {
	t.Helper()
	scripts, err := filepath.Abs("../../../.ci")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "SCRIPTS=" + scripts,
		"GIT_CEILING_DIRECTORIES=" + filepath.Dir(cmd.Dir)}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
