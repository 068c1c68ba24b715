//go:build integration

package frontends

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/test/testcluster"
)

// process is a child process that ends with the test.
type process struct {
	cmd    *exec.Cmd
	stderr bytes.Buffer
}

func start(t testing.TB, env []string, name string, args ...string) (*process, io.Reader) {
	t.Helper()
	p := &process{cmd: exec.Command(name, args...)}
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), env...), &p.stderr
	stdout, err := p.cmd.StdoutPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _ = p.stop(syscall.SIGKILL); t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(name), &p.stderr)
		}
	})
	return p, stdout
}

func (p *process) stop(s syscall.Signal) error {
	if p.cmd.ProcessState != nil {
		return nil
	}
	_ = p.cmd.Process.Signal(s) // Wait reports a process that has exited
	return p.cmd.Wait()
}

// peakMB returns the largest resident set so far. It needs Linux.
func (p *process) peakMB(t testing.TB) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	peak := regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)[1]
	kB, _ := strconv.ParseFloat(string(peak), 64)
	return kB * 1024 / 1e6
}

// agentProcess is a running agent, or a process that prints the same ready line.
type agentProcess struct {
	*process
	http, grpc string
	conn       *grpc.ClientConn
}

var readyLine = regexp.MustCompile(`http (\S+), grpc (\S+),`)

func awaitAgent(t testing.TB, p *process, stdout io.Reader) *agentProcess {
	t.Helper()
	line, _ := bufio.NewReader(stdout).ReadString('\n')
	match := readyLine.FindStringSubmatch(line)
	if match == nil {
		t.Fatalf("the agent printed %q", line)
	}
	conn, err := grpc.NewClient(match[2], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &agentProcess{p, match[1], match[2], conn}
}

// startAgent starts an agent, and waits until it is ready.
func startAgent(t testing.TB, env []string, args ...string) *agentProcess {
	t.Helper()
	p, stdout := start(t, env, testcluster.Binary(t), append([]string{"agent",
		"--http-listen", "127.0.0.1:0", "--listen", "127.0.0.1:0"}, args...)...)
	a := awaitAgent(t, p, stdout)
	testcluster.Eventually(t, "the agent is ready", func() bool {
		return get("http://"+a.http+"/readyz").StatusCode == http.StatusOK
	})
	return a
}

var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

// send returns the response without its body. The status is 0 if there is none.
func send(method, url, body string, headers ...string) *http.Response {
	r, _ := http.NewRequest(method, url, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := httpClient.Do(r)
	if err != nil {
		return &http.Response{Status: err.Error()}
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response
}

func get(url string, headers ...string) *http.Response {
	return send(http.MethodGet, url, "", headers...)
}

func writeFile(t testing.TB, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func endpoints(c *testcluster.Cluster) string {
	return "--endpoints=" + strings.Join(c.Endpoints(), ",")
}
