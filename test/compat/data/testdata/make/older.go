//go:build version9

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
)

// writeOlder leaves data that began under an earlier release, and the directory of an agent.
func writeOlder(out string) error {
	err := writeAgent(filepath.Join(out, "agent"), binary, true)
	if fsm.LatestVersion != 9 { // the rest is recorded once
		return err
	}
	return errors.Join(err, writeAgent(filepath.Join(out, "agent-0.3.0"), binary+"-88e7013e", false),
		writeAgent(filepath.Join(out, "agent-0.4.0"), binary+"-834191e4", true),
		writeUpgraded(filepath.Join(out, "upgraded"), "boltdb"),
		writeUpgraded(filepath.Join(out, "upgraded-snapshot"), "boltdb-snapshot"))
}

// writeUpgraded continues a fixture of 0.2.0 from the instant at which it ended. The upgrade takes
// no snapshot, so the log has the entries of both releases.
func writeUpgraded(dir, name string) error {
	archive := filepath.Join(dir, "..", "..", "ad3b822", name+".tar.zst")
	err := errors.Join(os.Mkdir(dir, 0o777), exec.Command("tar", "-xf", archive, "-C", dir).Run())
	data, readErr := os.ReadFile(filepath.Join(dir, "expected.json"))
	var before expected
	if err := errors.Join(err, readErr, json.Unmarshal(data, &before)); err != nil {
		return err
	}
	ctx, stores := context.Background(), []string{node.LogStoreBolt}
	clock := &clocks{began: time.Now(), behind: time.Since(before.Wall)}
	nodes, err := start(dir, "", clock, stores, false)
	if err != nil {
		return err
	}
	address := nodes[0].APIAddr()
	c, err := connect(address)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	for version := 0; version != int(fsm.LatestVersion); time.Sleep(10 * time.Millisecond) {
		if version, err = c.Admin().ClusterVersion(ctx); err != nil {
			return err
		}
	}
	for _, round := range []string{"early", "late"} {
		err = errors.Join(err, useVersion7(ctx, c, nil, round), useVersion8(ctx, c, address, round),
			useVersion9(ctx, c, address, round))
	}
	want := expected{Leases: before.Leases}
	return errors.Join(err, want.finish(dir, clock, nodes, stores, c))
}

// agentState is what an agent left: its last decision for each key, and the state of its node.
type agentState struct {
	Wall   time.Time    `json:"wall"`
	Index  uint64       `json:"index"`
	Digest string       `json:"digest"`
	Hash   string       `json:"hash"`
	Checks []agentCheck `json:"checks"`
}

// agentCheck is the body of a request to /v1/check, and that of its response.
type agentCheck struct {
	Request  json.RawMessage `json:"request"`
	Response json.RawMessage `json:"response"`
}

// writeAgent has a standalone agent count requests with inline limits, and stops it as an upgrade
// would. One key uses a part of each limit, and another all of it.
func writeAgent(dir, binary string, firstHit bool) error {
	data := filepath.Join(dir, "n1")
	cmd := exec.Command(binary, "agent", "--data-dir", data,
		"--http-listen", "127.0.0.1:0", "--listen", "127.0.0.1:0")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		return err
	}
	defer cmd.Process.Kill()
	ready, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return err
	}
	url := "http://" + regexp.MustCompile(`http (\S+),`).FindStringSubmatch(ready)[1] + "/v1/check"
	limits := names{
		"window": `"kind":"window"`, "sliding": `"kind":"sliding"`, "bucket": `"kind":"bucket"`,
	}
	if firstHit {
		limits["first-hit"] = `"first_hit":true`
	}
	var want agentState
	for name, fields := range limits {
		for key, n := range map[string]int{"ann": 3, "bob": 5} {
			check := agentCheck{Request: fmt.Appendf(nil,
				`{"budget":%q,"key":%q,"limit":{"amount":5,"per":"24h",%s}}`, name, key, fields)}
			for range n {
				response, err := http.Post(url, "application/json", bytes.NewReader(check.Request))
				if err != nil {
					return err
				}
				err = json.NewDecoder(response.Body).Decode(&check.Response)
				response.Body.Close()
				if err != nil || response.StatusCode != http.StatusOK {
					return errors.Join(err, fmt.Errorf("%s: %s", check.Request, check.Response))
				}
			}
			want.Checks = append(want.Checks, check)
		}
	}
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		return err
	}
	want.Wall = time.Now()
	want.Index, want.Digest, want.Hash, err = replay(data, storeOf(data))
	text, encodeErr := json.MarshalIndent(want, "", " ")
	return errors.Join(err, encodeErr, pack(dir, "expected.json", text))
}
