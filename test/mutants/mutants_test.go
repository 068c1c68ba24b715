//go:build nightly

package mutants

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/testseed"
)

// TestMutants requires the test that each patch names to pass without the patch and fail with it.
func TestMutants(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	patches, err := filepath.Glob("*.patch")
	if err != nil || len(patches) == 0 {
		t.Fatalf("found no patches: %v", err)
	}
	passes := map[string]bool{} // by the Test header, so that each test runs unpatched only once
	for _, patch := range patches {
		name := strings.TrimSuffix(patch, ".patch")
		t.Run(name, func(t *testing.T) {
			test := header(t, patch, "Test")
			want := regexp.MustCompile(".*(" + header(t, patch, "Output") + ").*") // a whole line
			overlay, err := Overlay(t.Context(), root, name, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			if !passes[test] {
				if out, err := goTest(t, root, test); err != nil {
					t.Fatalf("%s fails without the patch: %v\n%s", test, err, out)
				}
				passes[test] = true
			}
			out, err := goTest(t, root, test, "-overlay", overlay)
			switch {
			case err == nil:
				t.Errorf("%s passes with the patch\n%s", test, out)
			case !strings.Contains(out, "--- FAIL: "):
				t.Errorf("%s does not compile or does not finish with the patch\n%s", test, out)
			case !want.MatchString(out):
				t.Errorf("%s fails, but its output does not match %#q\n%s", test, want, out)
			default:
				t.Log(strings.TrimSpace(want.FindString(out)))
			}
		})
	}
	if len(passes) == 0 && !t.Failed() {
		t.Error("the pattern selects no patch")
	}
}

// header returns the value of a patch's header line.
func header(t *testing.T, patch, key string) string {
	t.Helper()
	text, err := os.ReadFile(patch)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(fmt.Sprintf(`(?m)^%s: +(.+)$`, key)).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no %s header", patch, key)
	}
	return string(match[1])
}

// goTest runs go test with the given flags, followed by the arguments of a Test header.
func goTest(t *testing.T, root, test string, flags ...string) (string, error) {
	args := append([]string{"test", "-count=1", "-failfast", "-vet=off"}, flags...)
	cmd := exec.CommandContext(t.Context(), "go", append(args, strings.Fields(test)...)...)
	cmd.Dir = root
	// The default seed makes the result repeatable. A failing property test must neither spend time
	// on shrinking its input nor save that input in the checkout.
	cmd.Env = append(os.Environ(), testseed.Env+"=", "RAPID_SHRINKTIME=1ms", "RAPID_NOFAILFILE=true")
	out, err := cmd.CombinedOutput()
	return string(out), err
}
