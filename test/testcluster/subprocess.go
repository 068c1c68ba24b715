package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/nodeproc"
)

// subprocess is a Subprocess node.
type subprocess struct {
	*nodeproc.Process
	monitor *admin.Client
	api     string
}

// Process returns a running node of a Subprocess cluster.
func (c *Cluster) Process(id string) *nodeproc.Process {
	c.t.Helper()
	p, ok := c.member(id).running.(subprocess)
	if !ok {
		c.t.Fatalf("testcluster: node %s is not running as a subprocess", id)
	}
	return p.Process
}

func (c *Cluster) startSubprocess(m *member) instance {
	c.t.Helper()
	if c.monitor == nil {
		c.monitor = c.Admin()
	}
	var command []string
	if c.cfg.Command != nil {
		command = slices.Clone(c.cfg.Command(m.id))
	} else {
		command = []string{Binary(c.t), "serve"}
	}
	if c.cfg.TLS {
		command = append(command, "--tls-dir", c.CertDir(m.id))
	}
	p, err := nodeproc.Start(nodeproc.Config{
		Command: command, ID: m.id, DataDir: c.DataDir(m.id), LogFile: c.logFile(m.id),
		API: m.api, Raft: m.raft, Gossip: m.gossip,
		BootstrapExpect: m.bootstrapExpect, Join: c.join(m),
	})
	c.check(err)
	return subprocess{p, c.monitor, m.api}
}

func (p subprocess) status() (status, error) {
	if p.Exited() {
		return status{}, errors.Join(errExited, p.Stop())
	}
	st, err := p.monitor.Status(context.Background(), p.api)
	s := status{leader: st.Leader, removed: st.State == "removed", applied: st.AppliedIndex,
		digest: st.Digest, version: st.RulesVersion, maxVersion: st.MaxRulesVersion}
	for _, m := range st.Members {
		if m.Voter && m.Alive {
			s.voters = append(s.voters, m.ID)
		}
	}
	return s, err
}

// buildBinary writes next to the test binary, so that both are removed together.
var buildBinary = sync.OnceValues(func() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	binary := filepath.Join(filepath.Dir(self), "leased-"+filepath.Base(self))
	return binary, build("", binary, "github.com/leased-io/leased/cmd/leased")
})

// build writes a binary. The arguments are build flags and a main package. Unlike "go build",
// "go run" also caches the linked binary, which -exec copies instead of running it.
func build(dir, binary string, args ...string) error {
	_, err := run(dir, "go", slices.Concat([]string{"run", "-exec", "cp"}, args, []string{binary})...)
	return err
}

// Binary returns the leased command of the working tree. It is built once per test process.
func Binary(t testing.TB) string {
	t.Helper()
	binary, err := buildBinary()
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// Build builds a main package, whose path is relative to dir, and returns the binary.
func Build(t testing.TB, dir, pkg string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), filepath.Base(pkg))
	// With -trimpath, the build cache serves any directory.
	if err := build(dir, binary, "-trimpath", pkg); err != nil {
		t.Fatal(err)
	}
	return binary
}

// run runs a command in dir and returns its output.
func run(dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(context.Background(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
