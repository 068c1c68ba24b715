//go:build integration && linux

package helm

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/nodeproc"
)

const (
	deploy     = "../../../deploy/"
	chart      = deploy + "helm/leased"
	fullValues = "--values=testdata/full.yaml"
	manual     = "../../../docs/operations/kubernetes.md"
	// hangTimeout turns a hang into a failure.
	hangTimeout = 2 * time.Minute
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
}

func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	poll, deadline := time.Tick(100*time.Millisecond), time.After(hangTimeout)
	for err := try(); err != nil; err = try() {
		select {
		case <-poll:
		case <-deadline:
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

func reserveAddress(t *testing.T) string {
	t.Helper()
	port, err := nodeproc.Reserve(t.Context())
	check(t, err)
	t.Cleanup(func() { _ = port.Release() })
	return port.Address
}

// request returns the response's body, and an error unless its status is 200.
func request(t *testing.T, client *http.Client, method, url, token, body string) (string, error) {
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: status %d: %s", url, resp.StatusCode, data)
	}
	return string(data), err
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// sandbox runs programs with their own home directory and kubeconfig. They inherit no environment,
// so they cannot reach the developer's clusters.
type sandbox struct {
	t   *testing.T
	dir string
	env []string
}

func newSandbox(t *testing.T) sandbox {
	dir := t.TempDir()
	writeFile(t, dir+"/kubeconfig", "")
	return sandbox{t, dir, []string{"HOME=" + dir, "KUBECONFIG=" + dir + "/kubeconfig"}}
}

// try returns a program's standard output. The error includes all output.
func (s sandbox) try(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), hangTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.Stderr = s.env, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", name, err, out, &stderr)
	}
	return string(out), err
}

func (s sandbox) run(name string, args ...string) string {
	s.t.Helper()
	out, err := s.try(name, args...)
	if err != nil {
		s.t.Fatalf("%q: %v", args, err)
	}
	return out
}

// render returns the manifest and hooks of an installation into an empty namespace. It renders a
// copy of the chart that assumes an API server, because the chart generates no Secrets without one.
func (s sandbox) render(release string, args ...string) string {
	s.t.Helper()
	dir := s.t.TempDir()
	check(s.t, os.CopyFS(dir, os.DirFS(chart)))
	path := dir + "/templates/_cluster.tpl"
	writeFile(s.t, path, strings.Replace(readFile(s.t, path), "if or (lookup", "if or 1 (lookup", 1))
	return s.run("helm", append([]string{"template", release, dir}, args...)...)
}

// renderOffline renders the release "leased" as Argo CD does.
func (s sandbox) renderOffline(args ...string) string {
	s.t.Helper()
	return s.run("helm", append([]string{"template", "leased", chart}, args...)...)
}

// process is a program that runs until the test ends.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
}

func (s sandbox) start(name string, args ...string) *process {
	s.t.Helper()
	var log strings.Builder
	p := &process{exec.CommandContext(s.t.Context(), name, args...), make(chan struct{})}
	p.cmd.Env, p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = s.env, s.dir, &log, &log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(s.t, p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // most processes are killed
		close(p.done)
	}()
	s.t.Cleanup(func() {
		if <-p.done; s.t.Failed() {
			s.t.Logf("%s\n%s", p.cmd, log.String()[max(0, log.Len()-1500):])
		}
	})
	return p
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}
