package client

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

func onlyTraceFile(t *testing.T, dir string) string {
	t.Helper()
	files, err := trace.Files(dir)
	if err != nil || len(files) != 1 {
		t.Fatalf("got %v, %v; want one trace file", files, err)
	}
	return files[0]
}

// admissions counts the admissions in a trace file, which may be live.
func admissions(t *testing.T, path string) (n int64, complete bool) {
	t.Helper()
	r, err := trace.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	for e, err := r.Next(); err == nil; e, err = r.Next() {
		if e.Kind == trace.KindAdmit || e.Kind == trace.KindFailOpen {
			n += e.Count
		}
	}
	return n, r.Complete()
}

// Users check live clusters, so an idle client must not hold back its last admissions.
func TestTraceDirHasAdmissionsWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, dir := fake.New(t, 1), filepath.Join(t.TempDir(), "new", "trace")
		f.Put("llm", perMinute("requests", 400_000)) // the outage uses up the burst reserve
		c := newClient(t, f, WithTraceDir(dir), WithCallTimeout(5*time.Second))
		l := open(t, c, "llm", FailOpen(), UnavailableAfter(50*time.Millisecond))
		var want int64
		for _, outage := range []bool{false, true} {
			f.Node("a:1").Blackhole(outage)
			for _, burst := range []int{1, 3, 5000, 5000, 1, 5000, 1, 1, 1, 1, 1, 1} {
				for range burst {
					if l.Allow().Allowed() {
						want++
					}
				}
				time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
				synctest.Wait()
				if got, _ := admissions(t, onlyTraceFile(t, dir)); got != want || want == 0 {
					t.Fatalf("outage %v, burst %d: the file has %d admissions, want %d",
						outage, burst, got, want)
				}
			}
		}
		f.Node("a:1").Blackhole(false)
		if l.Allow().Allowed() {
			want++
		}
		err := c.Close(t.Context())
		got, complete := admissions(t, onlyTraceFile(t, dir))
		if err != nil || got != want || !complete {
			t.Errorf("closed: %v, %d admissions, complete %v; want %d", err, got, complete, want)
		}
	})
}

func TestTraceDirHeader(t *testing.T) {
	dir := t.TempDir()
	c, err := New([]string{"a:1"}, WithTraceDir(dir, TraceRun("blue"), TraceName("api")),
		WithDrift(700), WithClock(func() lease.Reading { return lease.Reading{Mono: 42} }))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	path := onlyTraceFile(t, dir)
	h, err := trace.ReadHeader(path)
	if err != nil || h.Run != "blue" || h.DriftPPM != 700 || h.At != 42 ||
		h.Clock == trace.SystemClock().Name || !strings.HasPrefix(filepath.Base(path), "api-") {
		t.Errorf("%s: got %+v, %v; want the run, name, drift and clock of the options", path, h, err)
	}
}

func TestTraceDirRejectsMistakes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, opts := range map[string][]Option{
		file:                 {WithTraceDir(file)},
		"at least 65536":     {WithTraceDir(t.TempDir(), TraceMaxBytes(1))},
		"mutually exclusive": {WithTraceDir(t.TempDir()), WithTrace(new(trace.Writer))},
	} {
		_, err := New([]string{"a:1"}, opts...)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}
