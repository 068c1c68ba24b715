package localagent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testIdleTimeout = 10 * time.Second

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tempDir(t *testing.T) Dir {
	t.Helper()
	d, err := OpenDir(t.TempDir())
	must(t, err)
	return d
}

func openInstance(t *testing.T) *Instance {
	t.Helper()
	i, err := Open(context.Background(), Config{Dir: tempDir(t), Build: Build{Version: "v1.1.0"},
		Logger: slog.New(slog.DiscardHandler), IdleTimeout: testIdleTimeout})
	must(t, err)
	api, err := i.listen(t.Context(), agentSocket)
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(api.Close(), i.Close())) })
	must(t, i.announce())
	return i
}

func TestExitsOnlyWhenIdle(t *testing.T) {
	const usedUntil = time.Minute
	// The second use begins after the agent has decided to exit.
	for _, usedFrom := range []time.Duration{0, testIdleTimeout + drainDelay/2} {
		i := openInstance(t)
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			i.supervise(t.Context(), Agent{InUse: func() bool {
				return time.Since(start) >= usedFrom && time.Since(start) <= usedUntil
			}}, nil)
			if got, want := time.Since(start), usedUntil+testIdleTimeout+drainDelay; got != want {
				t.Errorf("in use from %s: exited after %s, want %s", usedFrom, got, want)
			}
		})
	}
}

func TestExitsWhenItsDirectoryIsDeleted(t *testing.T) {
	i := openInstance(t)
	must(t, os.RemoveAll(i.cfg.Dir.path))
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		i.supervise(t.Context(), Agent{InUse: func() bool { return false }}, nil)
		if got, want := time.Since(start), checkInterval+drainDelay; got != want {
			t.Errorf("exited after %s, want %s", got, want)
		}
	})
}

func TestOnlyANewerBuildReplacesAnUnusedAgent(t *testing.T) {
	i := openInstance(t)
	i.cfg.IdleTimeout = time.Hour
	var inUse atomic.Bool
	exited := make(chan error, 1)
	go func() { exited <- errors.Join(i.Run(t.Context(), Agent{InUse: inUse.Load}), i.Close()) }()
	absent := []string{i.cfg.Dir.file("absent.exe")}
	for _, c := range []struct {
		version string
		inUse   bool
		want    error
	}{
		{"v1.0.0", false, nil}, {"v1.1.0", false, nil}, {"v1.2.0", true, nil},
		{"v1.2.0", false, os.ErrNotExist}, // from the attempt to run the replacement
	} {
		inUse.Store(c.inUse)
		_, err := Start(t.Context(), i.cfg.Dir, Build{Version: c.version}, absent)
		if !errors.Is(err, c.want) {
			t.Fatalf("%+v: got %v", c, err)
		}
	}
	must(t, <-exited)
}

func TestLoopbackNeedsTheSecret(t *testing.T) {
	i := openInstance(t)
	i.cfg.Loopback = true
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/check", func(http.ResponseWriter, *http.Request) {})
	for prefix, want := range map[string]int{i.secret: 200, "": 404, i.secret[:10]: 404} {
		w := httptest.NewRecorder()
		i.Middleware(mux).ServeHTTP(w, httptest.NewRequest(http.MethodPost, prefix+"/v1/check", nil))
		if w.Code != want {
			t.Errorf("prefix %q: got %d, want %d", prefix, w.Code, want)
		}
	}
}
