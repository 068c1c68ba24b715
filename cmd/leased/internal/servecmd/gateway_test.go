package servecmd

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func TestGatewayFlags(t *testing.T) {
	clitest.Offline(t)
	dir := t.TempDir()
	empty, two := filepath.Join(dir, "empty"), filepath.Join(dir, "two")
	clitest.WriteFile(t, empty, []byte("\n"))
	clitest.WriteFile(t, two, []byte("sk-1\nsk-2\n"))
	const up = "--upstream=http://127.0.0.1:1"
	for _, tt := range []struct {
		args []string
		want string
	}{
		{nil, "--upstream is required.*"},
		{[]string{"--upstream=api.openai.com"}, `--upstream is "api.openai.com": want a URL.*`},
		{[]string{up, "--provider=x"}, `--provider: unknown provider "x", must be one of: anthropic.*`},
		{[]string{up, "--each=team"}, `--each: "team" is not allowed; use key, model or header:NAME`},
		{[]string{up, "--rpm=-1"}, "--rpm is -1: it must be above 0.*"},
		{[]string{up, "--regional", "--rpm=5"}, "--regional cannot be combined with --rpm .*"},
		{[]string{up, "--tpm=0"}, "--tpm is 0: it must be above 0.*"}, // 0 differs from an unset flag
		{[]string{up, "--provider=openia"},
			`--provider: did you mean openai\? unknown provider "openia".*`},
		{[]string{up, "--listen=8080"}, `--listen is "8080": want host:port, such as .*`},
		{[]string{up, "--rpm=30,000"}, "invalid argument \"30,000\" for \"--rpm\" flag: ambiguous, " +
			"could mean .*"},
		{[]string{up, "--rpm=0100"}, `.* "--rpm" flag: ambiguous, could mean 100 or octal 64: .*`},
		{[]string{up, "--tpm=many"}, `.* "--tpm" flag: want a whole number, such as 30000 or .*`},
		{[]string{up, "--key-file=" + empty}, "--key-file: the file is empty"},
		{[]string{up, "--key-file=" + two}, "--key-file: the key contains whitespace or .*"},
		{[]string{up, "--key-file=/dev/zero"}, "--key-file: /dev/zero: is larger than 65536 bytes"},
		{[]string{up, "--max-wait=30"}, `.* "--max-wait" flag: ambiguous, could mean 30s or 30m: .*`},
		{[]string{up, "--max-wait=month"}, `.* "--max-wait" flag: want a duration with its unit, .*`},
		{[]string{"--upstream=a", "--each=team", "--listen=1", "--rpm=0"},
			`--upstream is .*\nleased: --each: .*\nleased: --listen is .*\nleased: --rpm is .*`},
		{[]string{up, "--aws-credentials=env"}, "--aws-region is required.*"},
		{[]string{up, "--aws-region=x", "--aws-credentials=" + empty},
			"--aws-credentials: aws_access_key_id or aws_secret_access_key is missing"},
	} {
		leased(t, "", append([]string{"gateway"}, tt.args...)...).WantError(t, cli.ExitUsage, tt.want)
	}
	t.Setenv(cli.EndpointsEnv, "")
	leased(t, "", "gateway", up, "--check", "--data-dir="+filepath.Join(dir, "absent")).WantError(t,
		cli.ExitUsage, `budget "llm" does not exist: create it with --rpm, --tpm or both, such as .*`)
	for _, source := range []string{"--tpm=1", "--data-dir=" + dir, "--endpoints=127.0.0.1:1"} {
		leased(t, "", "gateway", up, "--check", source).WantOut(t, "the flags are valid\n")
	}
}

// TestGatewayPortInUse checks that a second gateway explains the conflict, and fails before it
// opens the data directory.
func TestGatewayPortInUse(t *testing.T) {
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := filepath.Join(t.TempDir(), "node")
	got := leased(t, "", "gateway", "--upstream=http://127.0.0.1:1", "--data-dir="+dir,
		"--listen="+taken.Addr().String())
	got.WantError(t, cli.ExitFailed,
		`--listen: address already in use: .* 127.0.0.1:\d+, or choose another with --listen`)
	if _, err := os.Stat(dir); err == nil {
		t.Error("the gateway created its data directory")
	}
}

// TestStopDelay checks that a stopping gateway serves the requests that load balancers still send.
func TestStopDelay(t *testing.T) { clitest.InCluster(t, testStopDelay) }

func testStopDelay(t *testing.T, c *testcluster.Cluster) {
	const delay = 10 * time.Second
	callers, stop := serveGateway(t, c, "--stop-delay="+delay.String())
	callers.Protocols.SetHTTP1(true)
	call := func(method, path string) *http.Response {
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://gateway:1"+path,
			strings.NewReader(`{"model":"m"}`))
		resp, err := callers.RoundTrip(r)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		return resp
	}
	call(http.MethodPost, "/v1/chat/completions")
	ended := make(chan error)
	go func() { ended <- stop() }()
	began := time.Now()
	synctest.Wait()
	if resp := call(http.MethodGet, "/-/leased/ready"); resp.StatusCode != 503 {
		t.Errorf("a draining gateway reports that it is ready: %s", resp.Status)
	}
	if resp := call(http.MethodPost, "/v1/chat/completions"); resp.StatusCode != 200 || !resp.Close {
		t.Errorf("a late request gets %s, with keep-alive: %t", resp.Status, !resp.Close)
	}
	if err := <-ended; err != nil || time.Since(began) < delay {
		t.Errorf("the gateway stopped after %s: %v", time.Since(began), err)
	}
}
