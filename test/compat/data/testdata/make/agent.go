package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/leased-io/leased/node"
)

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
func writeAgent(dir string) error {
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
		"first-hit": `"first_hit":true`,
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
	want.Index, want.Digest, want.Hash, err = replay(data, node.LogStoreWAL)
	text, encodeErr := json.MarshalIndent(want, "", " ")
	return errors.Join(err, encodeErr, pack(dir, "expected.json", text))
}
