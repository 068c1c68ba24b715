package servecmd

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

func TestGatewayRecordsATrace(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir := t.TempDir()
		callers, _ := serveGateway(t, c, "--trace-dir="+dir, "--trace-run=blue",
			"--trace-max-size=500MB")
		callers.Protocols.SetHTTP1(true)
		wantOK(t, callers, "http://gateway:1/v1/chat/completions", "[DONE]")
		time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		files, _ := filepath.Glob(filepath.Join(dir, "gateway*.jsonl"))
		r, err := trace.OpenStream(files)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		var admitted int64
		for e, err := r.Next(); err == nil; e, err = r.Next() {
			if e.Kind == trace.KindAdmit {
				admitted += e.N
			}
		}
		if admitted != 1 || r.Header().Run != "blue" {
			t.Errorf("got %d admissions in run %q, want 1 in blue", admitted, r.Header().Run)
		}
	})
}

func TestTraceMaxSize(t *testing.T) {
	for text, want := range map[string]int64{
		"500MB": 500e6, "2GiB": 2 << 30, "1.5 gb": 15e8, "10Gi": 10 << 30, "65536": 1 << 16,
		"": 0, "0": 0, "500": 0, "-1GB": 0, "big": 0, "9EiB": 0, "99EiB": 0,
	} {
		size := byteSize{new(int64), trace.MinMaxBytes, math.MaxInt64}
		if err := size.Set(text); *size.bytes != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v; want %d", text, *size.bytes, err, want)
		}
	}
}

func TestTraceDirThatIsAFile(t *testing.T) {
	clitest.Offline(t)
	t.Chdir(t.TempDir())
	clitest.WriteFile(t, "file", nil)
	for _, line := range []string{
		"agent --http-listen=127.0.0.1:0", "gateway --listen=127.0.0.1:0 --upstream=http://provider",
	} {
		leased(t, "", strings.Fields(line+" --endpoints=cluster:1 --trace-dir=file")...).
			WantError(t, cli.ExitFailed, "--trace-dir: .*file.*")
	}
}
