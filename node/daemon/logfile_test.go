package daemon

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogFileFollowsRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "log")
		var failures strings.Builder
		file, err := OpenLogFile(path, NewLogger(&failures, slog.LevelInfo, false))
		if err != nil {
			t.Fatal(err)
		}
		log := NewLogger(file, slog.LevelInfo, true)
		log.Info("first")
		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rotationCheck) //nolint:forbidigo // in a bubble
		log.Info("second")
		for name, want := range map[string]string{path + ".1": "first", path: "second"} {
			text, err := os.ReadFile(name)
			if got := string(text); !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
				t.Errorf("%s: got %q, %v; want one line with %q", name, got, err, want)
			}
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		log.Info("lost")
		log.Info("lost")
		if got := failures.String(); strings.Count(got, "cannot write") != 1 {
			t.Errorf("got %q, want the failure once", got)
		}
	})
}
