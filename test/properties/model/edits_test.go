package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// This file generates the scripts in which sources edit budgets under traffic.

// sourceParameters are the parameters of sourceOperations.
var sourceParameters = map[string][]string{
	"source":     {"apply", "agent", "gateway", "code", "operator"},
	"how":        {"reload", "restart", "rollout"}, // a rollout leaves the previous process running
	"version":    {"older", "newer"},               // the process of a rollout, by its start
	"prune":      {"no", "no", "no", "yes"},
	"prune-keys": {"no", "no", "no", "yes"},
	"unblock":    {"no", "no", "no", "yes"},
	"name":       {"none", "none", "blue"}, // that of --source
	"overwrite":  {"no", "yes"},            // of a declaration in code
	// The settings of two keys in the source's text.
	"k1": {"unlisted", "pro", "pro", "free", "blocked", "timed"},
	"k2": {"unlisted", "pro", "free", "blocked", "timed"},
}

// Groups of parameters.
const (
	ofSource     = "source name budget"
	ofDeployment = ofSource + " how prune prune-keys unblock"
)

// sourceOperations are the operations that only generateEdits draws. An edit keeps the source's
// earlier value of each argument that it omits.
var sourceOperations = []operation{
	{"edit", 0, ofDeployment + " overwrite k1 k2 " + strings.TrimPrefix(ofBudget, "budget "),
		(*world).edit, ""},
	{"rollback", 0, ofDeployment, (*world).rollBack, ""},
	{"restart-source", 0, ofSource + " version", (*world).restartSource, ""},
	serviceCall("ServiceCount", ofService, byNumber, (*request).serviceCheck),
	{"end-rollout", 0, ofSource + " version", (*world).endRollout, ""},
}

// TestEdits plays scripts in which every source edits budgets under traffic.
func TestEdits(t *testing.T) {
	if playSeeds(t, 16, generateEdits).Served == 0 {
		t.Error("the scripts do not exercise the property served")
	}
}

// TestMerges plays scripts in which all sources edit one budget.
func TestMerges(t *testing.T) { playSeeds(t, 4, generateMerges) }

// The numbers of changes in a script of generateEdits, and in one of generateMerges.
const (
	editRounds  = 8
	mergeRounds = 30
)

// changes lists the arguments that one edit changes together.
var changes = []string{"amount", "amount", "amount2", "kind", "per", "burst",
	"kind2 metric2 per2", "kind2 metric2", "parent", "keys", "keys", "plans", "planned", "k1", "k1",
	"k2", "mode", "degraded", "sharing", "weight"}

// editValues has the values that replace those of a parameter, so that more callers are within the
// limits, and more budgets have plans and parents.
var editValues = map[string][]string{
	"amount": {"3", "5", "20", "50"}, "amount2": {"8", "20", "100"}, "planned": {"2", "20", "100"},
	"per": {"10s", "10s", "2s", "1m"}, "mode": {"leased", "leased", "strict", "shadow", "shadow"},
	"kind2": {"none", "none", "window", "sliding", "bucket", "slots"}, "metric2": {"req", "tok"},
	"keys":  {"none", "false", "plain", "plain", "plain", "renamed", "template"},
	"burst": {"none", "none", "none", "2"}, "n": {"1", "1", "1", "2", "3"},
}

// editor generates one script.
type editor struct {
	*rand.Rand
	script
	sources map[string][]string // their arguments, by budget; the first has created it
	callers []string            // lines of the script
}

// generateEdits returns a script of edits, rollbacks, restarts and commands. The same callers make
// requests after each: one key uses up its limits, and the others seldom do.
func generateEdits(seed uint64) script {
	e := &editor{Rand: rand.New(rand.NewPCG(seed, 6)), sources: map[string][]string{}}
	for _, name := range slices.Backward(parameters["budget"]) {
		e.sources[name] = []string{e.args("source name"), e.args("source name"), "source=operator",
			e.args("source name")}[:1+e.IntN(4)]
		args := "amount=50 " + e.args("kind parent")
		if name == "api" {
			args = e.args("keys kind amount per plans planned parent k1 overwrite")
		}
		if strings.Contains(e.sources[name][0], commands) {
			e.add("put budget=%s amount=50", name)
		}
		e.add("edit %s budget=%s %s", e.sources[name][0], name, args)
	}
	for _, key := range []string{"k1 repeat=8", "k2", e.value("key")} {
		op := pick(e.Rand, strings.Fields("Decide Decide DecideCost Wait DecideSlot DecideReserve "+
			"ServiceCheck ServiceCount ServiceCount"))
		if !strings.HasPrefix(op, "Service") {
			op += " " + e.args("via")
		}
		e.callers = append(e.callers, fmt.Sprintf("%s key=%s deadline=250ms %s", op, key,
			e.args("client n")))
	}
	e.addTraffic()
	for range editRounds {
		e.addChange(pick(e.Rand, []string{"api", "api", "api", "api", "team", "org"}))
		e.addTraffic()
	}
	for _, name := range parameters["budget"] {
		for _, source := range e.sources[name] {
			e.add("restart-source %s budget=%s", source, name)
		}
	}
	e.add("accounts\nusage")
	return e.script
}

// generateMerges returns a script in which many sources of one budget disagree. It has no callers,
// so it can have more changes.
func generateMerges(seed uint64) script {
	e := &editor{Rand: rand.New(rand.NewPCG(seed, 12)), sources: map[string][]string{}}
	e.add("put budget=team amount=50\nput budget=org amount=50")
	for range 4 {
		source := e.args("source name")
		e.sources["api"] = append(e.sources["api"], source)
		e.add("edit %s %s", source, e.args("keys kind per plans k1 k2 overwrite"))
	}
	e.sources["api"] = append(e.sources["api"], "source=operator")
	for range mergeRounds {
		e.addChange("api")
	}
	return e.script
}

func (e *editor) add(format string, args ...any) {
	e.script = append(e.script, must(parse(fmt.Sprintf(format, args...)))...)
}

func (e *editor) value(name string) string {
	if values, ok := editValues[name]; ok {
		return pick(e.Rand, values)
	}
	return pick(e.Rand, valuesOf(name))
}

// args returns a random argument for each name.
func (e *editor) args(names string) (text string) {
	for name := range strings.FieldsSeq(names) {
		text += name + "=" + e.value(name) + " "
	}
	return text
}

func (e *editor) addTraffic() {
	for _, caller := range e.callers {
		if e.IntN(4) > 0 {
			e.add("%s", caller)
		}
	}
	e.add("%s", pick(e.Rand, []string{"", "", "", "sleep", "sleep time=3s", "sleep time=11s",
		"DecideCost budget=team client=3", "WaitCost n=3 async=yes"})) // it waits during the next change
}

func (e *editor) addChange(name string) {
	target := fmt.Sprintf("%s budget=%s", pick(e.Rand, e.sources[name]), name)
	switch n := e.IntN(20); {
	case n < 13:
		change, how := pick(e.Rand, changes), e.args("how prune prune-keys unblock")
		if name != "api" && e.IntN(2) == 0 {
			change = "mode"
		}
		e.add("edit %s %s %s", target, how, e.args(change))
		e.addTraffic()
		if strings.Contains(how, "rollout") {
			e.add("%s %s %s", pick(e.Rand, []string{"end-rollout", "end-rollout", "restart-source"}),
				target, e.args("version"))
		} else if e.IntN(2) == 0 {
			e.add("rollback %s %s", target, e.args("how"))
		}
	case n < 15:
		e.add("restart-source %s %s", target, e.args("version"))
	case n < 19:
		e.add("%s", pick(e.Rand, []string{"assign", "assign " + e.args("key plan"),
			"block-key " + e.args("key for"), "unblock-key " + e.args("key"), "clear-key",
			"override " + e.args("limit scope amount for"), "block " + e.args("limit key for")}))
	default:
		e.add("%s", pick(e.Rand, []string{"restart", "exit", "restore", "delete"}))
	}
}
