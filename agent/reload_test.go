package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin/configsync"
)

// reloadTime covers two reads of the files, and the notification of the limiters.
const reloadTime = 3 * pollInterval

func withAmount(n string) string { return strings.Replace(budgets, "amount: 2", "amount: "+n, 1) }

func TestReloadKeepsCountsAndRejectsBadFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const current = `leased_agent_config_current{source="budgets"} `
		file := f.config.BudgetFiles[0]
		f.start()
		f.want(200, "", "/v1/check", `{"budget": "api", "cost": 2}`)
		write(t, file, withAmount("3"))
		sleep(reloadTime)
		f.want(200, `"limit":3,"remaining":0`, "/v1/check", checkAPI)

		for i, breakFile := range []func(){
			func() { write(t, file, withAmount("many")) },
			func() { write(t, file, "") },
			func() { must(t, os.Remove(file)) },
		} {
			breakFile()
			sleep(2 * reloadTime)
			f.want(429, `"limit":3`, "/v1/check", checkAPI)
			f.want(200, "ok", "/readyz", "")
			f.wantMetric(current + "0")
			if n := strings.Count(f.log.String(), "the previous one stays in use"); n != i+1 {
				t.Errorf("got %d warnings, want %d:\n%s", n, i+1, &f.log)
			}
		}
		write(t, file, withAmount("3"))
		sleep(reloadTime)
		f.wantMetric(current + "1")
	})
}

func TestFileIsNotReadWhileItChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.start()
		sleep(pollInterval / 2)
		for _, n := range []string{"3", "30", "300"} {
			write(t, f.config.BudgetFiles[0], withAmount(n))
			sleep(pollInterval)
			f.want(200, `"limit":2,`, "/v1/peek", checkAPI)
		}
		sleep(reloadTime)
		f.want(200, `"limit":300,`, "/v1/peek", checkAPI)
	})
}

func TestUnchangedFileDoesNotOverwriteTheCluster(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.start()
		f.cluster.Put(budget.Budget{Name: "api",
			Limits: []budget.Limit{{Metric: "requests", Amount: 7, Per: time.Minute}}})
		sleep(2 * configsync.RetryPause)
		f.want(200, `"limit":7,`, "/v1/check", checkAPI)
	})
}

// The gauge once became 1 when an earlier version was stored, although the file was invalid.
func TestFileBreaksDuringAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.cluster.Stop()
		f.start()
		write(t, f.config.BudgetFiles[0], withAmount("many"))
		sleep(3 * configsync.StoreTimeout)
		f.cluster.Start()
		sleep(10 * time.Second)
		f.want(200, `"limit":2,`, "/v1/check", checkAPI)
		f.wantMetric(`leased_agent_config_current{source="budgets"} 0`)
	})
}

// swapConfigMap updates a directory as the kubelet does: d.yaml links to ..data/d.yaml, and ..data
// is replaced atomically by a link to the new version.
func swapConfigMap(t *testing.T, dir, version, text string) {
	t.Helper()
	data := filepath.Join(dir, "..data")
	old, notLinked := os.Readlink(data)
	write(t, filepath.Join(dir, version, "d.yaml"), text)
	must(t, os.Symlink(version, data+"_tmp"))
	must(t, os.Rename(data+"_tmp", data))
	if notLinked != nil {
		must(t, os.Symlink("..data/d.yaml", filepath.Join(dir, "d.yaml")))
	} else {
		must(t, os.RemoveAll(filepath.Join(dir, old)))
	}
}

func TestConfigMap(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		wantRemaining := func(n uint32) {
			t.Helper()
			r, err := rlsv3.NewRateLimitServiceClient(f.grpc()).ShouldRateLimit(t.Context(),
				envoyRequest("v"))
			if err != nil || r.GetStatuses()[0].GetLimitRemaining() != n {
				t.Errorf("got %v, %v, want %d remaining", r, err, n)
			}
		}
		dir := t.TempDir()
		f.config.EnvoyDir = dir
		swapConfigMap(t, dir, "..1", envoyRules)
		f.start()
		wantRemaining(4)
		swapConfigMap(t, dir, "..2", strings.Replace(envoyRules, "5", "9", 1))
		sleep(reloadTime)
		wantRemaining(7)
		swapConfigMap(t, dir, "..3", strings.Replace(envoyRules, "day", "eon", 1))
		sleep(reloadTime)
		wantRemaining(6)
		if !strings.Contains(f.log.String(), "d.yaml:2") {
			t.Errorf("the log names no file and line:\n%s", &f.log)
		}
	})
}

func TestBadFilesPreventTheStart(t *testing.T) {
	for want, prepare := range map[string]func(dir string){
		"no such file": func(dir string) { must(t, os.Remove(dir)) },
		"no ":          func(string) {},
		"d.yaml:2: ": func(dir string) {
			write(t, filepath.Join(dir, "d.yaml"), strings.Replace(envoyRules, "day", "eon", 1))
		},
		"directories deep": func(dir string) { must(t, os.Symlink(".", filepath.Join(dir, "loop"))) },
		"bytes together": func(dir string) {
			must(t, os.Truncate(write(t, filepath.Join(dir, "d.yaml"), ""), maxConfigBytes+1))
		},
	} {
		c := DefaultConfig()
		c.EnvoyDir = t.TempDir()
		prepare(c.EnvoyDir)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Count(err.Error(), c.EnvoyDir) != 1 {
			t.Errorf("got %v, want the path once, and %q", err, want)
		}
	}
}
