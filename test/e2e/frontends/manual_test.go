//go:build integration && sdkclients

package frontends

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

const (
	// root is the repository, as seen from this directory.
	root = "../../.."

	rolloutGuide    = "docs/guides/roll-out-a-limit.md"
	pythonGuide     = "docs/integrations/python.md"
	typescriptGuide = "docs/integrations/typescript.md"
)

// readFile returns a file of the repository.
func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// replace applies pairs of old and new text in order. Each old text must occur.
func replace(t *testing.T, text string, pairs ...string) string {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("%q is missing from:\n%s", pairs[i], text)
		}
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

// snippets returns the code blocks of one language in a section of a page. There is at least one.
func snippets(t *testing.T, page, heading, language string) (blocks []string) {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	block := regexp.MustCompile("(?ms)^```" + language + "\n(.*?)^```$")
	for _, match := range block.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if blocks == nil {
		t.Fatalf("%s has no %s block under the heading %q", page, language, heading)
	}
	return blocks
}

// deployment is a node, an agent and an operator's working directory.
type deployment struct {
	t       *testing.T
	cluster *testcluster.Cluster
	agent   *agentProcess
	dir     string
}

func newDeployment(t *testing.T, agentFlags ...string) *deployment {
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback})
	agent := startAgent(t, nil, append(agentFlags, endpoints(cluster))...)
	return &deployment{t, cluster, agent, t.TempDir()}
}

// shell runs commands in the operator's directory, and returns their output. They must succeed.
func (d *deployment) shell(commands string) string {
	d.t.Helper()
	cmd := exec.CommandContext(d.t.Context(), "bash", "-ec",
		`leased() { "$LEASED_BIN" "$@"; }`+"\n"+commands)
	cmd.Dir = d.dir
	cmd.Env = append(os.Environ(), "LEASED_BIN="+testcluster.Binary(d.t),
		"LEASED_ENDPOINTS="+strings.Join(d.cluster.Endpoints(), ","))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s\n%v\n%s%s", commands, err, out, &stderr)
	}
	return string(out)
}

// commands returns the commands of a section of the rollout guide.
func (d *deployment) commands(heading string) string {
	d.t.Helper()
	return strings.TrimSpace(snippets(d.t, rolloutGuide, heading, "sh")[0])
}

// step runs the commands of a section of the rollout guide, with pairs of old and new arguments.
func (d *deployment) step(heading string, arguments ...string) string {
	d.t.Helper()
	return d.shell(replace(d.t, d.commands(heading), arguments...))
}

// edit applies the diffs of a section of the rollout guide to a budget file's text, writes the
// result as budgets.yaml, runs the section's commands, and returns the new text.
func (d *deployment) edit(heading, budgets string) string {
	d.t.Helper()
	for _, diff := range snippets(d.t, rolloutGuide, heading, "diff") {
		var before, after string
		for line := range strings.Lines(diff) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		budgets = replace(d.t, budgets, before, after)
	}
	writeFile(d.t, d.dir, "budgets.yaml", budgets)
	d.step(heading)
	return budgets
}
