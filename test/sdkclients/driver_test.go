//go:build sdkclients

package sdkclients

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/certs"
)

// stepTimeout turns a hang into a failure.
const stepTimeout = 30 * time.Second

type object = map[string]any

// library is a client library, as the command line of its driver.
type library struct {
	name      string
	command   []string
	abortable bool
}

var (
	threads    = library{"python-threads", []string{"python3", "driver.py", "--threads"}, false}
	asyncio    = library{"python-asyncio", []string{"python3", "driver.py"}, true}
	typescript = library{"typescript", []string{"node", "driver.mjs"}, true}
)

// driver is a running driver. It is safe for concurrent use.
type driver struct {
	process *os.Process
	exited  chan struct{}

	mu       sync.Mutex
	commands *json.Encoder
	results  []chan object // by sequence number; each has size 1
}

func (w *world) startDriver(t *testing.T, l library) *driver {
	cmd := exec.Command(l.command[0], l.command[1:]...)
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../sdk/python/src",
		"CA_FILE="+filepath.Join(w.cluster.CertDir("client"), certs.CAFile))
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout := json.NewDecoder(start(t, cmd))
	d := &driver{process: cmd.Process, exited: make(chan struct{}), commands: json.NewEncoder(stdin)}
	go func() {
		defer close(d.exited)
		for {
			var line struct {
				Seq    int
				Result object
			}
			if stdout.Decode(&line) != nil {
				return
			}
			d.mu.Lock()
			result := d.results[line.Seq]
			d.mu.Unlock()
			result <- line.Result
		}
	}()
	return d
}

// send starts a command, and returns a function that waits for its result.
func (d *driver) send(command object) (wait func() object) {
	result := make(chan object, 1)
	command = maps.Clone(command)
	d.mu.Lock()
	defer d.mu.Unlock()
	command["seq"], d.results = len(d.results), append(d.results, result)
	_ = d.commands.Encode(command) // it fails only if the driver has exited
	return func() object {
		select {
		case r := <-result:
			return r
		case <-d.exited:
			return object{"error": "the driver has exited"}
		case <-time.After(stepTimeout):
			return object{"error": "the driver did not respond"}
		}
	}
}
