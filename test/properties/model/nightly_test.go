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
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/test/testseed"
)

var (
	scripts       = flag.Uint64("scripts", 5000, "the number of scripts that TestNightly plays")
	resetScripts  = flag.Uint64("reset-scripts", 500, "likewise for TestNightlyResets")
	editScripts   = flag.Uint64("edit-scripts", 2000, "likewise for TestNightlyEdits")
	recallScripts = flag.Uint64("recall-scripts", 500, "likewise for TestNightlyRecalls")
	blockScripts  = flag.Uint64("block-scripts", 500, "likewise for TestNightlyBlocks")

	restoreScripts  = flag.Uint64("restore-scripts", 500, "likewise for TestNightlyRestores")
	disasterScripts = flag.Uint64("disaster-scripts", 100, "likewise for TestNightlyDisasters")
)

const (
	// scriptEnv passes a script to a child process, which prints resultPrefix and the result.
	scriptEnv    = "LEASED_MODEL_SCRIPT"
	resultPrefix = "result: "
	// childTimeout ends a script that hangs. Most take less than a second.
	childTimeout = time.Minute
	// shrinkTimeout bounds the time that one failure may take from a search.
	shrinkTimeout = time.Minute
)

var digits = regexp.MustCompile(`\d+[sm]?`)

// TestNightly plays many scripts, each in a child process so that it survives panics. It reports
// failures in the order of their seeds, and shrinks the first of each kind.
func TestNightly(t *testing.T) {
	if text, ok := os.LookupEnv(scriptEnv); ok {
		fmt.Printf("%s%s\n", resultPrefix, must(json.Marshal(play(t, must(parse(text))))))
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

// TestNightlyEdits is TestNightly for the scripts of TestEdits and TestMerges.
func TestNightlyEdits(t *testing.T) {
	search(t, *editScripts, func(seed uint64) script {
		if seed%4 == 0 {
			return generateMerges(seed)
		}
		return generateEdits(seed)
	})
}

// TestNightlyRecalls is TestNightly for the scripts of TestRecalls.
func TestNightlyRecalls(t *testing.T) { search(t, *recallScripts, generateRecalls) }

// TestNightlyBlocks is TestNightly for the scripts of TestBlocks and TestNetworks.
func TestNightlyBlocks(t *testing.T) {
	search(t, *blockScripts, func(seed uint64) script {
		if seed%2 == 0 {
			return generateNetworks(seed)
		}
		return generateBlocks(seed)
	})
}

// TestNightlyRestores is TestNightly for the scripts of TestRestores.
func TestNightlyRestores(t *testing.T) { search(t, *restoreScripts, generateRestores) }

// TestNightlyDisasters is TestNightly for the scripts of TestDisasters.
func TestNightlyDisasters(t *testing.T) { search(t, *disasterScripts, generateDisasters) }

// TestNightlyContention is TestContention with more keys and failovers.
func TestNightlyContention(t *testing.T) { playContention(t, 4, 3000, 10) }

func search(t *testing.T, n uint64, generate func(seed uint64) script) {
	reported := map[string]bool{}
	var failed []uint64
	exact, served := 0, 0
	var pause sync.RWMutex // shrinking has a deadline, so it does not compete for the CPU
	seeds := slices.Collect(testseed.Range(t, n))
	for i, played := range playInChildren(t, seeds, generate, &pause) {
		seed, r := seeds[i], <-played
		if exact, served = exact+r.Exact, served+r.Served; r.Property == "" {
			continue
		}
		fmt.Printf("seed %d: %s: %.200s\n", seed, r.Property, r.Message) // survives a timeout
		failed = append(failed, seed)
		kind := fmt.Sprintf("%s %.30s", r.Property, digits.ReplaceAllString(r.Message, ""))
		if !reported[kind] {
			reported[kind] = true
			pause.Lock()
			deadline := time.Now().Add(shrinkTimeout)
			t.Error(report(t, seed, generate(seed), r, func(t *testing.T, s script) result {
				if r.Property == "hang" || time.Now().After(deadline) {
					return result{}
				}
				return playInChild(t, s)
			}))
			pause.Unlock()
		}
	}
	t.Logf("%d of %d scripts failed: %v; the lower bound applied to %d requests, and "+
		"%d had to be served after an edit", len(failed), n, failed, exact, served)
}

// playInChildren plays the scripts of the seeds in GOMAXPROCS child processes at a time, and
// returns a channel for each result. No child starts while pause is locked.
func playInChildren(
	t *testing.T, seeds []uint64, generate func(seed uint64) script, pause *sync.RWMutex,
) []chan result {
	queue, results := make(chan int, len(seeds)), make([]chan result, len(seeds))
	for i := range seeds {
		results[i] = make(chan result, 1)
		queue <- i
	}
	close(queue)
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := range queue {
				pause.RLock()
				results[i] <- playInChild(t, generate(seeds[i]))
				pause.RUnlock()
			}
		})
	}
	return results
}

func playInChild(t *testing.T, s script) (r result) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*childTimeout)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestNightly$",
		"-test.timeout="+childTimeout.String()) // prints the goroutines
	child.Env = append(os.Environ(), scriptEnv+"="+s.String())
	out, err := child.CombinedOutput()
	if _, encoded, ok := strings.Cut(string(out), resultPrefix); ok && err == nil {
		if err = json.NewDecoder(strings.NewReader(encoded)).Decode(&r); err == nil {
			return r
		}
	}
	r.Property, r.Message, r.Transcript = "crash", fmt.Sprintf("%v\n%.3000s", err, out), s.String()
	if _, trace, ok := strings.Cut(string(out), "panic: "); ok {
		r.Property, r.Message = "panic", fmt.Sprintf("%.3000s", trace)
	}
	if ctx.Err() != nil || strings.HasPrefix(r.Message, "test timed out") {
		r.Property = "hang"
	}
	return r
}
