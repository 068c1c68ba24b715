//go:build integration && unix

package devcmd

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/nodeproc"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// processTimeout bounds all waits for one process together.
const processTimeout = time.Minute

// devProcess is a running "leased dev".
type devProcess struct {
	t      *testing.T
	cmd    *exec.Cmd
	output *os.File // standard output and standard error
	lines  *bufio.Scanner
	// alive is a pipe that the process and its descendants inherit. It ends when all have exited.
	alive   *os.File
	tempDir string

	// These are set by readBanner.
	http, ui, api, request string
	pids                   map[string]int
}

// startDev starts the command as a non-interactive shell starts a background job: with SIGINT
// ignored, and without input. It has its own process group, like a job of a terminal.
func startDev(t *testing.T, args ...string) *devProcess {
	t.Helper()
	p := &devProcess{t: t, tempDir: t.TempDir(), pids: map[string]int{}}
	args = append([]string{"-c", `trap "" INT; exec "$0" "$@"`, testcluster.Binary(t)},
		devArgs(args...)...)
	p.cmd = exec.CommandContext(t.Context(), "sh", args...)
	p.cmd.Env = []string{"TMPDIR=" + p.tempDir, cli.TLSDirEnv + "=of-another-cluster"}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var output, alive *os.File
	p.output, output = pipe(t)
	p.alive, alive = pipe(t)
	defer output.Close()
	defer alive.Close()
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.ExtraFiles = output, output, []*os.File{alive}
	p.lines = bufio.NewScanner(p.output)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err == nil {
		err = r.SetDeadline(time.Now().Add(processTimeout))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r, w
}

// expect reads the output up to a line that matches pattern, and returns the pattern's groups.
func (p *devProcess) expect(pattern string) []string {
	p.t.Helper()
	for p.lines.Scan() {
		p.t.Log(p.lines.Text())
		if match := regexp.MustCompile(pattern).FindStringSubmatch(p.lines.Text()); match != nil {
			return match[1:]
		}
	}
	p.t.Fatalf("no line matches %s: %v", pattern, p.lines.Err())
	return nil
}

func (p *devProcess) readBanner(nodes int) *devProcess {
	p.t.Helper()
	p.http, p.ui = p.expect(`HTTP API +(\S+)`)[0], p.expect(`Web UI +(\S+)`)[0]
	p.api = p.expect(`Cluster API +(\S+)`)[0]
	for i := range nodes {
		p.readPID(nodeID(i), `Node `+nodeID(i)+` +pid (\d+)`)
	}
	p.expect("export " + cli.EndpointsEnv + "=" + p.api)
	p.request = p.expect(`curl -i \S+ -d '(.*)'`)[0]
	p.expect("Press Ctrl-C")
	return p
}

func (p *devProcess) readPID(id, pattern string) {
	p.t.Helper()
	p.pids[id], _ = strconv.Atoi(p.expect(pattern)[0]) // the pattern matches digits
}

func (p *devProcess) signal(pid int, sig syscall.Signal) {
	p.t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		p.t.Fatal(err)
	}
}

// wait waits until the process and all its descendants have exited, and checks the exit code. A
// process that was not killed must have removed its temporary data.
func (p *devProcess) wait(want cli.ExitCode) {
	p.t.Helper()
	if _, err := io.Copy(io.Discard, p.alive); err != nil {
		p.t.Fatalf("a process is still running: %v", err)
	}
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != int(want) {
		rest, _ := io.ReadAll(p.output)
		p.t.Errorf("got %v, want exit code %d\n%s", err, want, rest)
	}
	if left, _ := os.ReadDir(p.tempDir); want >= 0 && len(left) > 0 {
		p.t.Errorf("%s was left behind", left[0].Name())
	}
}

// interrupt does what Ctrl-C does in a terminal.
func (p *devProcess) interrupt() {
	p.t.Helper()
	p.signal(-p.cmd.Process.Pid, syscall.SIGINT)
	p.wait(cli.ExitOK)
}

// fetch sends a request, which is a POST if it has a body. It repeats the request while the
// response is 503 or missing, and returns the status.
func fetch(t *testing.T, url, body string) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
	defer cancel()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	for {
		request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err == nil {
			_ = response.Body.Close()
			if response.StatusCode != http.StatusServiceUnavailable {
				return response.StatusCode
			}
		}
		if !sleep(ctx, pollInterval) {
			t.Fatalf("%s is unavailable: %v", url, err)
		}
	}
}

func wantStatus(t *testing.T, want int, url, body string) {
	t.Helper()
	if got := fetch(t, url, body); got != want {
		t.Errorf("%s %s: got status %d, want %d", url, body, got, want)
	}
}

// leased runs another command, which must succeed, and returns its output.
func leased(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), args...)
	cmd.Env = []string{}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// TestFailover kills the leader, to which both proxies forward.
func TestFailover(t *testing.T) {
	t.Parallel()
	p := startDev(t, "--restart-delay", "0").readBanner(3)
	wantStatus(t, http.StatusOK, p.http+"/v1/check", p.request)
	status := leased(t, "status", "--endpoints", p.api)
	leader := regexp.MustCompile(`(?m)^(n\d) +\S+ +leader`).FindStringSubmatch(status)
	if leader == nil {
		t.Fatalf("no leader:\n%s", status)
	}
	p.signal(p.pids[leader[1]], syscall.SIGKILL)
	p.expect(`node ` + leader[1] + ` \(pid \d+\) exited \(signal: killed\) and stays down`)
	if out := leased(t, "budget", "list", "--endpoints", p.api); !strings.Contains(out, "users") {
		t.Errorf("the example budgets are missing:\n%s", out)
	}
	leased(t, "status", "--endpoints", p.api)
	leased(t, "top", "--endpoints", p.api)
	wantStatus(t, http.StatusOK, p.http+"/v1/check", p.request)
	wantStatus(t, http.StatusOK, p.ui, "")
	p.interrupt()
}

// TestSecondRun keeps the data and the trace directory for two runs, and restarts a node.
func TestSecondRun(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := t.TempDir()
	file, traces := filepath.Join(dir, "budgets.yaml"), filepath.Join(dir, "traces")
	clitest.WriteFile(t, file, []byte(
		"budgets: [{name: api, keyed: true, mode: strict, limits: [{metric: m, amount: 1, per: 1d}]}]"))
	port, err := nodeproc.Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = port.Release() }()
	url := "http://" + port.Address
	args := []string{"--data-dir", filepath.Join(dir, "data"), "--trace-dir", traces,
		"--http-listen", port.Address, "--restart-delay", "1ms"}

	p := startDev(t, append(args, "-f", file)...)
	wantStatus(t, http.StatusOK, url+"/readyz", "")
	wantStatus(t, http.StatusOK, url+"/v1/check", `{"budget": "api", "key": "ann"}`)
	p.readBanner(3)
	second := startDev(t, "--trace-dir", traces) // it used to archive the first one's open files
	second.expect(`--trace-dir is .*, in which the running node "n1" records`)
	second.wait(cli.ExitUsage)
	p.signal(p.pids["n2"], syscall.SIGTERM)
	p.readPID("n2", `node n2 was restarted: pid (\d+)`)
	wantStatus(t, http.StatusTooManyRequests, url+"/v1/check", p.request)
	p.interrupt()
	leased(t, "trace", "check", traces)

	p = startDev(t, args...)
	archive := p.expect(`moved the previous run's trace to (.*)`)[0]
	p.readBanner(3)
	wantStatus(t, http.StatusTooManyRequests, url+"/v1/check", p.request)
	wantStatus(t, http.StatusOK, url+"/v1/check", `{"budget": "api", "key": "bob"}`)
	wantStatus(t, http.StatusNotFound, url+"/v1/check", `{"budget": "users", "key": "ann"}`)
	p.interrupt()
	leased(t, "trace", "check", traces)
	leased(t, "trace", "check", archive)
}

func TestNoProcessIsLeft(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, test := range map[string]func(*testing.T){
		"SIGTERM with five nodes": func(t *testing.T) {
			p := startDev(t, "--nodes", "5").readBanner(5)
			p.signal(p.cmd.Process.Pid, syscall.SIGTERM)
			p.wait(cli.ExitOK)
		},
		"SIGINT without a majority": func(t *testing.T) {
			p := startDev(t).readBanner(3)
			wantStatus(t, http.StatusOK, p.http+"/v1/check", p.request)
			p.signal(p.pids["n1"], syscall.SIGKILL)
			p.signal(p.pids["n2"], syscall.SIGKILL)
			p.signal(p.cmd.Process.Pid, syscall.SIGINT)
			p.wait(cli.ExitOK)
		},
		"SIGHUP during the start": func(t *testing.T) {
			// Under nohup, the child would inherit that SIGHUP is ignored. A handler is not inherited.
			_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
			p := startDev(t)
			stop()
			p.expect("starting 3 nodes")
			p.signal(p.cmd.Process.Pid, syscall.SIGHUP)
			p.wait(cli.ExitOK)
		},
		"SIGKILL": func(t *testing.T) {
			p := startDev(t).readBanner(3)
			p.signal(p.cmd.Process.Pid, syscall.SIGKILL)
			p.wait(-1)
		},
		"closed output": func(t *testing.T) {
			p := startDev(t)
			p.expect("starting 3 nodes")
			_ = p.output.Close()
			p.wait(cli.ExitBrokenPipe)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}
