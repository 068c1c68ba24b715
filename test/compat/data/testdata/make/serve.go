package main

import (
	"bufio"
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/leased-io/leased/node"
)

// quiet outlasts the timers after which a leader changes the state by itself, as when it charges
// the holds of a silent gateway. None of them may fire between the reading and the kill.
const quiet = 30 * time.Second

// serve leaves what the release's own command writes: a node that talks over the network, with an
// address in its data, on the machine's clocks.
func serve(dir string) error {
	ctx := context.Background()
	cmd := exec.Command(binary, "serve", "--id", "n1", "--data-dir", filepath.Join(dir, "n1"),
		"--bootstrap-expect", "1", "--listen", "127.0.0.1:0", "--raft-listen", "127.0.0.1:0",
		"--gossip-listen", "127.0.0.1:0")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer cmd.Process.Kill()
	ready, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return err
	}
	address := regexp.MustCompile(`api (\S+),`).FindStringSubmatch(ready)[1]
	c, err := connect(address)
	if err != nil {
		return err
	}
	var want expected
	if want.Leases, err = lease(ctx, c, address); err != nil {
		return err
	}
	time.Sleep(quiet)
	want.Wall = time.Now()
	if err := want.read(ctx, c, address); err != nil {
		return err
	}
	if err := cmd.Process.Kill(); err != nil {
		return err
	}
	_ = cmd.Wait() // it was killed
	// An idle leader may have appended an entry since the reading.
	n1 := filepath.Join(dir, "n1")
	want.Index, want.Digest, want.Hash, err = replay(n1, node.LogStoreWAL)
	if err != nil {
		return err
	}
	data, err := json.MarshalIndent(want, "", " ")
	if err != nil {
		return err
	}
	return pack(dir, "expected.json", data)
}
