package efficiency

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// cell is one workload: KIND AMOUNT/PER PROCESSES LOAD METHOD [OPTION=VALUE...].
type cell struct {
	line                               string
	kind, method                       string
	mode, life, shape, spread          string
	amount, burst, parent, keys        int
	processes, idle                    int
	cost, maxCost                      int
	per, rtt, run, patience, hold, gap time.Duration
	load                               float64
	seed, slots                        int
	tenants                            []tenant
	sharing                            string
	move                               time.Duration
	scenario
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func parseCell(line string) (cell, error) {
	f := strings.Fields(line)
	if len(f) < 5 {
		return cell{}, fmt.Errorf("cell %q: want KIND AMOUNT/PER PROCESSES LOAD METHOD", line)
	}
	c := cell{line: strings.Join(f, " "), kind: f[0], method: f[4], cost: 1, seed: 1,
		rtt: time.Millisecond, hold: 200 * time.Millisecond, gap: 100 * time.Millisecond}
	amount, per, _ := strings.Cut(f[1], "/")
	errs := make([]error, 4)
	c.amount, errs[0] = strconv.Atoi(amount)
	c.per, errs[1] = time.ParseDuration(per)
	c.processes, errs[2] = strconv.Atoi(f[2])
	c.load, errs[3] = strconv.ParseFloat(f[3], 64)
	for _, option := range f[5:] {
		errs = append(errs, c.set(option))
	}
	c.maxCost = max(c.cost, c.maxCost)
	if err := cmp.Or(errors.Join(errs...), c.validate()); err != nil {
		return cell{}, fmt.Errorf("cell %q: %w", line, err)
	}
	if c.kind == "slots" {
		c.run, c.patience = cmp.Or(c.run, 30*time.Second), cmp.Or(c.patience, 5*time.Second)
	}
	c.run = cmp.Or(c.run, c.per*time.Duration(min(40, max(3, 600/c.amount/max(1, c.keys/4)))))
	c.patience = cmp.Or(c.patience, max(c.per, 5*time.Second))
	if c.method != "Wait" {
		c.patience = 0
	}
	return c, nil
}

func (c *cell) set(option string) (err error) {
	words := map[string]*string{"mode": &c.mode, "life": &c.life, "shape": &c.shape,
		"spread": &c.spread, "sharing": &c.sharing}
	numbers := map[string]*int{"burst": &c.burst, "parent": &c.parent, "keys": &c.keys,
		"idle": &c.idle, "cost": &c.cost, "maxcost": &c.maxCost, "seed": &c.seed, "slots": &c.slots,
		"large": &c.large, "second": &c.second, "joint": &c.joint, "regional": &c.regional}
	times := map[string]*time.Duration{"rtt": &c.rtt, "run": &c.run, "patience": &c.patience,
		"hold": &c.hold, "gap": &c.gap, "move": &c.move, "retry": &c.retry, "at": &c.largeAt,
		"every": &c.largeEvery, "pause": &c.pause, "restart": &c.restart}
	switch name, value, _ := strings.Cut(option, "="); {
	case words[name] != nil:
		*words[name] = value
	case numbers[name] != nil:
		*numbers[name], err = strconv.Atoi(value)
	case times[name] != nil:
		*times[name], err = time.ParseDuration(value)
	case name == "alone":
		c.alone, err = strconv.ParseFloat(value, 64)
	case name == "tenants":
		c.tenants, err = parseTenants(value)
	default:
		err = fmt.Errorf("unknown option %q: see test/properties/efficiency/README.md", name)
	}
	return err
}

func (c cell) validate() error {
	oneOf := func(name, value string, allowed ...string) error {
		if slices.Contains(allowed, value) {
			return nil
		}
		return fmt.Errorf("%s is %q, want one of %q", name, value, allowed)
	}
	methods, most := []string{"Allow", "Decide", "Wait"}, min(c.amount, cmp.Or(c.burst, c.amount))
	if c.kind == "slots" {
		methods, most = append(methods, "DecideSlot"), 1
	}
	var size error
	if c.amount < 1 || c.per <= 0 || c.processes < 1 || c.load <= 0 || c.idle < 0 || c.keys < 0 {
		size = errors.New("amount, period, processes and load must be positive, idle and keys at least 0")
	} else if c.cost < 1 || c.maxCost > most {
		size = fmt.Errorf("costs are %d..%d, want 1..%d", c.cost, c.maxCost, most)
	} else if n, _ := c.tenantTotals(); (n > 0 || c.sharing != "") && n != c.processes {
		size = fmt.Errorf("the tenants have %d processes, want %d", n, c.processes)
	}
	return errors.Join(size, c.validateScenario(most),
		oneOf("kind", c.kind, "window", "sliding", "bucket", "slots"),
		oneOf("method", c.method, methods...), oneOf("life", c.life, "", "close", "exit"),
		oneOf("sharing", c.sharing, "", "fair"),
		oneOf("shape", c.shape, "", "zipf", "paced", "visit"), oneOf("spread", c.spread, "", "random"))
}

func (c cell) meanCost() float64 { return float64(c.cost+c.maxCost) / 2 }

// budgets returns the cell's budget, after its parent or second budget if it has one.
func (c cell) budgets(name string) ([]budget.Budget, error) {
	limit := func(amount, burst int) string {
		text := fmt.Sprintf("metric: n, kind: %s, amount: %d, per: %s", c.kind, amount, c.per)
		if burst > 0 {
			text += fmt.Sprint(", burst: ", burst)
		}
		if c.slots > 0 {
			text += fmt.Sprint(", slots: ", c.slots)
		}
		return "limits: [{" + text + "}]"
	}
	text, fields := "budgets:\n", c.sharingField()
	if c.parent > 0 {
		text += fmt.Sprintf("- {name: %s-all, %s}\n", name, limit(c.parent, 0))
		fields += "parent: " + name + "-all, "
	}
	if c.second > 0 {
		text += fmt.Sprintf("- {name: %s, %s}\n", name+secondSuffix, limit(c.second, 0))
	}
	if c.regional > 0 {
		fields += "regional: {survive: 2m}, "
	}
	text += fmt.Sprintf("- {name: %s, %skeyed: %t, mode: %s, %s}\n", name,
		fields, c.keys > 0, cmp.Or(c.mode, "leased"), limit(c.amount, c.burst))
	return budgetfile.Parse([]byte(text))
}

// arrival is one request. Hold is how long it uses a slot.
type arrival struct {
	at, hold           time.Duration
	key, cost, process int
	kind               requestKind
}

// arrivals returns the requests in order of time. Costs and processes have their own random
// generator, so that they do not change the times.
func (c cell) arrivals() (all []arrival) {
	random := rand.New(rand.NewPCG(uint64(c.seed), 7))
	for key := range max(1, c.keys) {
		if c.shape == "visit" {
			all = c.appendVisit(all, key, random)
		} else {
			all = c.appendSteady(all, key, random)
		}
		all = c.appendLarge(all, key)
	}
	all = c.addSecondLimit(all, random)
	slices.SortStableFunc(all, func(a, b arrival) int { return cmp.Compare(a.at, b.at) })
	random = rand.New(rand.NewPCG(uint64(c.seed), 8))
	for i := range all {
		all[i].cost, all[i].process = c.cost+random.IntN(c.maxCost-c.cost+1), i%c.processes
		if all[i].kind == largeRequest {
			all[i].cost = c.large
		}
		switch {
		case c.move > 0:
			all[i].process = int(all[i].at/c.move) * (c.processes/2 + 1) % c.processes
		case len(c.tenants) > 0:
			all[i].process = c.tenantProcess(random.IntN)
		case c.spread == "random":
			all[i].process = random.IntN(c.processes)
		}
	}
	return all
}

func (c cell) appendVisit(all []arrival, key int, random *rand.Rand) []arrival {
	n := int(c.load*float64(c.amount)/c.meanCost() + 0.5)
	length := time.Duration(n) * c.gap
	at := time.Duration(random.Int64N(max(1, int64(cmp.Or(c.pause, c.run-length)))))
	for {
		for i := range n {
			all = append(all, arrival{at: at + time.Duration(i)*c.gap, key: key})
		}
		if c.pause == 0 {
			return all
		}
		// Pauses vary, so that visits meet all phases of the windows and leases.
		at += length + c.pause/2 + time.Duration(random.Int64N(int64(c.pause)))
		if at+length > c.run {
			return all
		}
	}
}

func (c cell) appendSteady(all []arrival, key int, random *rand.Rand) []arrival {
	gap := float64(c.per) / float64(c.amount) / c.load * c.meanCost()
	if c.kind == "slots" {
		gap = float64(c.hold) / float64(c.amount) / c.load
	}
	if c.shape == "zipf" {
		gap *= float64(key + 1)
	}
	next := random.ExpFloat64
	if c.shape == "paced" {
		next = func() float64 { return 1 }
	}
	for at := gap * random.ExpFloat64(); at < float64(c.run); at += gap * next() {
		hold := time.Duration(random.ExpFloat64() * float64(c.hold))
		all = append(all, arrival{at: time.Duration(at), hold: hold, key: key})
	}
	return all
}
