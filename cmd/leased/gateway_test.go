package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// gatewayRun is a gateway that runs as a command.
type gatewayRun struct {
	url, node string
	stop      context.CancelFunc
	ended     chan result
}

// startGateway runs the command until stop is called, and waits until it is ready.
func startGateway(t *testing.T, args ...string) *gatewayRun {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	g := &gatewayRun{stop: stop, ended: make(chan result, 1)}
	said, out := io.Pipe()
	var errs strings.Builder
	go func() {
		code := run(ctx, append([]string{"gateway", "--listen", "127.0.0.1:0"}, args...),
			streams{in: strings.NewReader(""), out: out, err: &errs})
		_ = out.Close()
		g.ended <- result{code: code, err: errs.String()}
	}()
	line, _ := bufio.NewReader(said).ReadString('\n')
	ready := regexp.MustCompile(`ready: (http://\S+) passes on to \S+, budget llm is at (\S+)`)
	m := ready.FindStringSubmatch(line)
	if m == nil {
		stop()
		t.Fatalf("got %q, %+v", line, <-g.ended)
	}
	g.url, g.node = m[1], m[2]
	return g
}

// TestGateway: one command is enough, its budget outlives it, and a stop in order lets streams end.
func TestGateway(t *testing.T) {
	held := make(chan struct{})
	upstream := httptest.NewServer(provider.New(provider.Config{
		Answer: func(provider.Request) provider.Answer {
			return provider.Answer{Input: 100, Output: 50, Before: func(ctx context.Context, event int) {
				if event == 1 {
					select {
					case <-held:
					case <-ctx.Done():
					}
				}
			}}
		},
	}))
	defer upstream.Close()
	dir := filepath.Join(t.TempDir(), "node")
	args := []string{"--upstream", upstream.URL, "--rpm", "500", "--tpm", "30000", "--data-dir", dir}
	g := startGateway(t, args...)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, g.url+"/v1/chat/completions",
		strings.NewReader(`{"model":"m","stream":true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	g.stop()
	held <- struct{}{}
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "[DONE]") {
		t.Errorf("the stream has ended with %v behind %s", err, text)
	}
	if r := <-g.ended; r.code != exitOK || r.err != "" {
		t.Errorf("stop: %+v", r)
	}

	g = startGateway(t, args...)
	got := leased(t, "", "budget", "get", "llm", "--endpoints", g.node)
	if !regexp.MustCompile(`llm +requests +sliding, 10 slots +500 +1m +[1-9]`).MatchString(got.out) {
		t.Errorf("got %+v, want a budget of which something was used before the restart", got)
	}
	g.stop()
	if r := <-g.ended; r.code != exitOK {
		t.Errorf("stop: %+v", r)
	}
}

func TestGatewayFlags(t *testing.T) {
	dir := t.TempDir()
	empty, two := filepath.Join(dir, "empty"), filepath.Join(dir, "two")
	writeFile(t, empty, []byte("\n"))
	writeFile(t, two, []byte("sk-1\nsk-2\n"))
	const up = "--upstream=http://127.0.0.1:1"
	for _, tt := range []struct {
		args []string
		want string
	}{
		{nil, "--upstream is required.*"},
		{[]string{"--upstream=api.openai.com"}, `--upstream is "api.openai.com": want a URL.*`},
		{[]string{up, "--provider=x"}, `--provider: unknown provider "x", must be one of: anthropic.*`},
		{[]string{up, "--each=team"}, `--each: "team" is not allowed: key, model or header:NAME`},
		{[]string{up, "--rpm=-1"}, "--rpm is -1: it must be above 0.*"},
		{[]string{up, "--tpm=0"}, "--tpm is 0: it must be above 0.*"}, // which is not the same as none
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
		{[]string{up, "--aws-credentials=env"}, "--aws-region is required.*"},
		{[]string{up, "--aws-region=x", "--aws-credentials=" + empty},
			"--aws-credentials: aws_access_key_id or aws_secret_access_key is missing"},
	} {
		wantError(t, leased(t, "", append([]string{"gateway"}, tt.args...)...), exitUsage, tt.want)
	}
}

// TestTwoGatewaysAtOnePort: the second one names what to do, and leaves the budget of the first
// alone.
func TestTwoGatewaysAtOnePort(t *testing.T) {
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := filepath.Join(t.TempDir(), "node")
	got := leased(t, "", "gateway", "--upstream=http://127.0.0.1:1", "--data-dir="+dir,
		"--listen="+taken.Addr().String())
	wantError(t, got, exitFailed,
		`--listen: 127.0.0.1:\d+ is in use by another program, perhaps a gateway.*`)
	if _, err := os.Stat(dir); err == nil {
		t.Error("it has begun a log")
	}
}

// TestKeyFiles: a key is the same, whatever has saved it. A mark before it was once sent with it.
func TestKeyFiles(t *testing.T) {
	for _, text := range []string{
		"sk-1", "sk-1\r\n", "\ufeffsk-1\n", "\xff\xfes\x00k\x00-\x001\x00\n\x00",
	} {
		file := filepath.Join(t.TempDir(), "key")
		writeFile(t, file, []byte(text))
		f := gatewayFlags{upstream: "https://api.openai.com", listen: ":1", keyFile: file,
			budget: gatewayBudget{flags: &pflag.FlagSet{}}}
		if err := f.read(); err != nil || f.cfg.CurrentKey() != "sk-1" {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

// TestKeysAreReplaced while the gateway runs: it went on with the old one, which was refused.
func TestKeysAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "key")
		writeFile(t, file, []byte("sk-1"))
		key, err := openKey(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{"sk-2\n", "sk-2"}, {"", "sk-2"}, {"sk-3", "sk-3"}} {
			writeFile(t, file, []byte(step[0]))
			time.Sleep(keyFor) //nolint:forbidigo // in a bubble
			if got := key.now(); got != step[1] {
				t.Errorf("with %q in the file it is %q", step[0], got)
			}
		}
	})
}

// TestCredentialsOfAWS: the file has other profiles, and whoever makes it replaces the key.
func TestCredentialsOfAWS(t *testing.T) {
	of := gatewayAWS{credentials: filepath.Join(t.TempDir(), "credentials")}
	for _, key := range []string{"one", "two"} {
		file := "[x]\naws_access_key_id=x\n\n[default]\naws_access_key_id = " + key +
			"\naws_secret_access_key=a=b\n[y]\naws_session_token=y\n"
		if err := os.WriteFile(of.credentials, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := of.read()
		if want := (gateway.AWSCredentials{AccessKeyID: key, SecretAccessKey: "a=b"}); got != want ||
			err != nil {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}
