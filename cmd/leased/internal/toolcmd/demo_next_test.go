package toolcmd

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/spec/twin"
)

func TestNextCommand(t *testing.T) {
	const (
		clone  = "../../../.."
		built  = "/tmp/go-build123/b001/exe/leased"
		replay = "-f examples/replay/budgets.yaml examples/replay/access.log"
		check  = `'/tmp/ann'\''s trace' --html run.html`
	)
	cached := "/cache/ab/" + strings.Repeat("ab", 32) + "-d/leased"
	for name, c := range map[string]struct {
		dir, arg0 string
		verdict   twin.Verdict
		want      string
	}{
		"go run":        {clone, built, twin.Valid, "go run ./cmd/leased replay \\\n    " + replay},
		"go run, again": {clone, cached, twin.Valid, "go run ./cmd/leased replay \\\n    " + replay},
		"go run in a subdirectory": {".", built, twin.Valid,
			"go run github.com/leased-io/leased/cmd/leased trace check \\\n    " + check},
		"installed":           {".", "leased", twin.Valid, "leased trace check " + check},
		"installed, in clone": {clone, "leased", twin.Valid, "leased replay " + replay},
		"path with a space":   {".", "./a b/leased", twin.Valid, "'./a b/leased' trace check " + check},
		"violation, in clone": {clone, "leased", twin.Invalid, "leased trace check " + check},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(c.dir)
			report := &demo.Report{Check: &twin.Report{Verdict: c.verdict}, TraceDir: "/tmp/ann's trace"}
			if got := nextCommand(c.arg0, report); !strings.HasSuffix(got, ":\n  "+c.want+"\n") {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
