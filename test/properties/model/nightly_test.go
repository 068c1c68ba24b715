//go:build nightly

package model

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/testing/testseed"
)

var (
	scripts      = flag.Uint64("scripts", 5000, "the number of scripts that TestNightly plays")
	resetScripts = flag.Uint64("reset-scripts", 500, "likewise for TestNightlyResets")
)

const (
	// scriptEnv passes a script to a child process, which prints resultPrefix and the result.
	scriptEnv    = "LEASED_MODEL_SCRIPT"
	resultPrefix = "result: "
	// childTimeout ends a script that hangs. Most take milliseconds.
	childTimeout = 2 * time.Minute
)

var digits = regexp.MustCompile(`\d+[sm]?`)

// TestNightly plays many scripts, each in a child process so that it survives panics. It shrinks
// and reports the first failure of each kind.
func TestNightly(t *testing.T) {
	if text, ok := os.LookupEnv(scriptEnv); ok {
		fmt.Printf("%s%s\n", resultPrefix, must(json.Marshal(playTraced(t, must(parse(text))))))
		return
	}
	search(t, *scripts, func(seed uint64) script {
		switch {
		case seed%4 == 0:
			return generate(seed)
		case seed%4 == 1:
			return generateDirect(seed)
		case seed%4 == 2:
			return generateRegional(seed)
		case seed%16 == 3:
			return generateExactRegional(seed)
		}
		return generateExact(seed)
	})
}

// TestNightlyResets is TestNightly for the scripts of TestResetsByRealTime.
func TestNightlyResets(t *testing.T) { search(t, *resetScripts, generateTimed) }

func search(t *testing.T, n uint64, generate func(seed uint64) script) {
	reported := map[string]bool{}
	var failed []uint64
	exact := 0
	for seed := range testseed.Range(t, n) {
		s := generate(seed)
		r := playInChild(t, s)
		if exact += r.Exact; r.Property == "" {
			continue
		}
		failed = append(failed, seed)
		kind := fmt.Sprintf("%s %.30s", r.Property, digits.ReplaceAllString(r.Message, ""))
		if !reported[kind] {
			reported[kind] = true
			t.Error(report(t, seed, s, r, playInChild))
		}
	}
	t.Logf("%d of %d scripts failed: %v; the lower bound applied to %d requests",
		len(failed), n, failed, exact)
}

func playInChild(t *testing.T, s script) (r result) {
	ctx, cancel := context.WithTimeout(t.Context(), childTimeout)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestNightly$")
	child.Env = append(os.Environ(), scriptEnv+"="+s.String())
	out, err := child.CombinedOutput()
	if _, encoded, ok := strings.Cut(string(out), resultPrefix); ok && err == nil {
		if err := json.NewDecoder(strings.NewReader(encoded)).Decode(&r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	r.Property, r.Message, r.Transcript = "crash", fmt.Sprintf("%v\n%.3000s", err, out), s.String()
	if _, trace, ok := strings.Cut(string(out), "panic: "); ok {
		r.Property, r.Message = "panic", fmt.Sprintf("%.3000s", trace)
	}
	return r
}
