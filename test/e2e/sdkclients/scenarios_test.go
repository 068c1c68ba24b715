//go:build sdkclients

package sdkclients

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

// pollInterval is the pause before a step with "eventually" is repeated.
const pollInterval = 20 * time.Millisecond

// scenario is described in the package comment.
type scenario struct {
	Name                    string
	Budget, Declare, Client object
	Abortable               bool
	Steps                   []object
}

func TestScenarios(t *testing.T) {
	file, err := os.Open("../../../sdk/scenarios.json")
	must(t, err)
	defer file.Close()
	var table struct {
		Scenarios []scenario
		Loads     []load
	}
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	must(t, decoder.Decode(&table))

	w := newWorld(t)
	var running sync.WaitGroup
	for _, l := range Libraries {
		shared := w.startDriver(t, l)
		for _, s := range table.Scenarios {
			if l.abortable || !s.Abortable {
				// Scenarios mostly wait, so they all run at once, whatever -parallel is.
				running.Go(func() {
					t.Run(l.Name+"/"+s.Name, func(t *testing.T) { w.run(t, l, shared, s) })
				})
			}
		}
	}
	running.Wait()
	t.Run("load", func(t *testing.T) { w.runLoads(t, table.Loads) })
}

// run is the state of one scenario in one library.
type run struct {
	*world
	t       *testing.T
	budget  string
	urls    map[string]string
	own     agent
	worker  func() *Driver
	started map[string]func() object
}

func (w *world) run(t *testing.T, l Library, shared *Driver, s scenario) {
	r := &run{world: w, t: t, budget: l.Name + "/" + s.Name, urls: maps.Clone(w.endpoints),
		started: map[string]func() object{},
		worker:  sync.OnceValue(func() *Driver { return w.startDriver(t, l) })}
	if s.Budget != nil {
		w.put(t, r.budget, s.Budget)
	}
	for i, step := range s.Steps {
		command := object{"budget": r.budget, "declare": s.Declare, "client": s.Client}
		maps.Copy(command, step)
		command["client"] = r.clientOptions(command["client"].(object))
		d := shared
		if step["worker"] == true {
			d = r.worker()
		}
		if name, ok := step["start"].(string); ok {
			r.started[name] = startCalls(d, command)
			continue
		}
		want, _ := step["want"].(object)
		deadline := time.Now().Add(stepTimeout)
		for got := r.execute(d, command); !matches(got, want); got = r.execute(d, command) {
			if step["eventually"] != true || time.Now().After(deadline) {
				t.Fatalf("step %d, %s: got %v, want %v", i+1, step["op"], got, want)
			}
			<-time.After(pollInterval)
		}
	}
}

// startCalls sends a command as often as its field "times" says, and at least once. The function
// that it returns waits for the first error, or else for the last result.
func startCalls(d *Driver, command object) func() object {
	times, _ := command["times"].(float64)
	waits := make([]func() object, max(1, int(times)))
	for i := range waits {
		waits[i] = d.Send(command)
	}
	return func() (result object) {
		for _, wait := range waits {
			if result = wait(); result["error"] != nil {
				break
			}
		}
		return result
	}
}

// put creates a budget from the fields of a budget file.
func (w *world) put(t *testing.T, name string, fields object) {
	t.Helper()
	fields = maps.Clone(fields)
	fields["name"] = name
	file, err := json.Marshal(object{"budgets": []any{fields}})
	must(t, err)
	budgets, err := budgetfile.Parse(file)
	must(t, err)
	_, err = w.operator.PutBudget(t.Context(), budgets[0])
	must(t, err)
}

// clientOptions adds the defaults, and replaces the names of endpoints by URLs. Besides those of
// the world, "own" is an agent that the scenario may stop, and "lossy" is a lossy proxy.
func (r *run) clientOptions(given object) object {
	options := object{"endpoints": []any{"tcp"}, "token": "app", "fail_open": false,
		"timeout_ms": stepTimeout.Milliseconds() / 2}
	maps.Copy(options, given)
	var urls []string
	for _, name := range options["endpoints"].([]any) {
		name := fmt.Sprint(name)
		switch {
		case r.urls[name] != "":
		case name == "own":
			r.own = r.startAgent(r.t, "127.0.0.1:0")
			r.urls[name] = "http://" + r.own.address
		case name == "lossy":
			r.urls[name] = startLossyProxy(r.t, r.urls["tcp"])
		default:
			r.t.Fatalf("unknown endpoint %q", name)
		}
		urls = append(urls, r.urls[name])
	}
	options["endpoints"] = urls
	return options
}

func (r *run) execute(d *Driver, command object) object {
	switch command["op"] {
	case "await":
		return r.started[fmt.Sprint(command["call"])]()
	case "block":
		_, err := r.operator.SetLimit(r.t.Context(), r.budget,
			admin.LimitSetting{Metric: "requests", Key: fmt.Sprint(command["key"])})
		must(r.t, err)
	case "crash":
		must(r.t, r.worker().process.Kill())
	case "stop_agent", "kill_agent":
		signal := syscall.SIGTERM
		if command["op"] == "kill_agent" {
			signal = syscall.SIGKILL
		}
		must(r.t, r.own.process.Signal(signal))
		_, err := r.own.process.Wait()
		must(r.t, err)
	default:
		return d.Send(command)()
	}
	return nil
}

// matches reports whether got has every field of want, and no error unless want has one.
func matches(got, want object) bool {
	for name, value := range want {
		if nested, ok := value.(object); ok {
			if inner, _ := got[name].(object); !matches(inner, nested) {
				return false
			}
		} else if got[name] != value {
			return false
		}
	}
	return got["error"] == want["error"]
}
