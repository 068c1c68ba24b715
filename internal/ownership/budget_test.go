package ownership

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// parse reads settings such as "a=5 shadow plan:a=9": an hourly limit, a mode and a plan.
func parse(text string) budget.Budget {
	b := budget.Budget{Name: "b", Keyed: true}
	for word := range strings.FieldsSeq(text) {
		word, isPlan := strings.CutPrefix(word, "plan:")
		metric, number, isAmount := strings.Cut(word, "=")
		n, _ := strconv.Atoi(number)
		switch {
		case word == "unkeyed":
			b.Keyed = false
		case strings.HasPrefix(word, "free:"):
			b.Unlimited = []string{strings.TrimPrefix(word, "free:")}
		case strings.HasPrefix(word, "default:"):
			b.DefaultMetric = strings.TrimPrefix(word, "default:")
		case !isAmount:
			b.Mode = budget.Mode(word)
		case isPlan:
			b.Plans = append(b.Plans, budget.Plan{Name: "pro",
				Limits: []budget.LimitAmount{{Metric: metric, Amount: budget.Credits(n)}}})
		default:
			b.Limits = append(b.Limits,
				budget.Limit{Metric: metric, Per: time.Hour, Amount: budget.Credits(n)}.ZeroBlocks())
		}
	}
	return b.Canonical()
}

var testWriters = map[string]Writer{
	"apply":  {Kind: Apply, Name: "b.yaml", Force: true},
	"prune":  {Kind: Apply, Name: "b.yaml", Force: true, Prune: true},
	"agent":  {Kind: Agent, Name: "/b.yaml"},
	"repair": {Kind: Agent, Yield: true},
	"code":   {Kind: Code, Guest: true},
}

// put returns what the cluster stores after a source, or else an operator, has written text.
func put(stored budget.Budget, by, text string) (budget.Budget, Merged) {
	m := Merged{Budget: parse(text)}
	if w, isSource := testWriters[by]; isSource {
		if strings.Contains(text, "leased") {
			w.Defaults = []string{"mode"}
		}
		m = w.Merge(stored, m.Budget, false)
	}
	next := m.Budget.Adopt(stored)
	next.Sources = budget.MergeSources(stored.Sources, m.Budget.Sources)
	return next, m
}

func TestBudgetHistories(t *testing.T) {
	// A step is "source: text", and then "> result" if that is not the text.
	for name, steps := range map[string]string{
		"edits and a rollback":      "code: a=5 shadow; code: a=2 b=1 plan:a=7; code: a=5 shadow",
		"a restart keeps an edit":   "agent: a=5; operator: a=7 b=1; agent: a=5 > a=7 b=1",
		"a restart keeps a removal": "agent: a=5 b=1; operator: a=5; agent: a=5 b=1 > a=5",
		"an edit replaces an edit":  "agent: a=5 b=1; operator: a=7 b=2; agent: a=9 b=1 > a=9 b=2",
		"an edited limit stays":     "agent: a=5 b=1; operator: a=5 b=2; agent: a=5 > a=5 b=2",
		"an undone edit is no edit": "agent: a=5 b=1; operator: a=5 b=2; agent: a=5 b=1 > a=5 b=2; " +
			"operator: a=5 b=1; agent: a=5",
		"a repair keeps an edit": "agent: a=1 b=1; operator: a=7 b=1; " +
			"repair: a=2 b=2 c=2 > a=7 b=2 c=2",
		"a blocked limit is removed":  "agent: a=5 b=1; agent: a=5 b=0; agent: a=5",
		"apply repeats its values":    "apply: a=5; operator: a=7 b=1; apply: a=5 > a=5 b=1; prune: a=5",
		"apply keeps an agent's":      "agent: a=5 shadow; apply: b=1 > a=5 b=1 shadow; prune: b=1",
		"a shared limit needs both":   "agent: a=5 b=1; apply: a=5 b=1; agent: a=5 > a=5 b=1; apply: a=5",
		"a stated default is written": "agent: a=5 shadow; apply: a=5 leased; agent: a=5 shadow > a=5",
		"a guest leaves it alone":     "apply: a=5; code: a=5; code: a=2 b=1 > a=5",
		"a guest adopts an equal":     "operator: a=5; code: a=2 > a=5; code: a=5; code: a=2",
		"no records: all is its own":  "operator: a=5 b=1 shadow; agent: a=2",
		"a plan ends with the keys":   "agent: a=5; operator: a=5 plan:a=9; agent: a=5 unkeyed",
		"what does not fit ends": "agent: a=5; operator: a=7 c=1 free:b; " +
			"agent: a=5 b=1 > a=7 b=1 c=1",
	} {
		var stored budget.Budget
		for step := range strings.SplitSeq(steps, "; ") {
			by, text, _ := strings.Cut(step, ": ")
			text, want, differs := strings.Cut(text, " > ")
			if !differs {
				want = text
			}
			stored, _ = put(stored, by, text)
			if !stored.Equal(parse(want).Adopt(stored)) || stored.Validate() != nil {
				t.Errorf("%s: after %q: got %+v (%v)", name, step, stored, stored.Validate())
			}
			if again, m := put(stored, by, text); !again.Equal(stored) || m.NewRecord {
				t.Errorf("%s: repeating %q gives %+v, a new record: %t", name, step, again, m.NewRecord)
			}
		}
	}
}

func TestNewPeriodReplacesAPatchedLimit(t *testing.T) {
	b, _ := put(budget.Budget{}, "agent", "a=5 plan:a=50")
	b, _ = put(b, "operator", "a=8 plan:a=50")
	text := parse("a=10 plan:a=50")
	text.Limits[0].Per, text.Plans[0].Limits[0].Per = 2*time.Hour, 2*time.Hour
	if m := testWriters["agent"].Merge(b, text, false); !m.Budget.Equal(text) || len(m.Replaced) != 1 {
		t.Errorf("got %+v, want %+v and a warning", m, text)
	}
}

func TestDefaultMetricHistories(t *testing.T) {
	const both, stated = "requests=1 tokens=1", "requests=1 tokens=1 default:tokens"
	for _, tt := range []struct{ steps, want, origin string }{
		{"agent: " + stated, "tokens", "agent /b.yaml"},
		{"agent: " + stated + "; agent: " + both, "requests", ""},
		{"apply: " + stated + "; agent: " + stated + "; agent: " + both, "tokens", "apply b.yaml"},
		{"agent: " + stated + "; operator: " + both + " default:requests; agent: " + stated,
			"requests", ""},
		{"agent: tokens=1; agent: " + both, "tokens", "a command or API call"},
		{"agent: " + stated + "; prune: " + both, "requests", ""},
		{"apply: tokens=1; prune: " + both, "tokens", "a command or API call"},
		// Without the stored default, callers would fail.
		{"agent: a=1 b=1 default:a; agent: a=1 b=1", "a", "a command or API call"},
	} {
		var stored budget.Budget
		for step := range strings.SplitSeq(tt.steps, "; ") {
			by, text, _ := strings.Cut(step, ": ")
			stored, _ = put(stored, by, text)
			if again, m := put(stored, by, text); !again.Equal(stored) || m.NewRecord || m.Kept != nil &&
				tt.origin == "a command or API call" {
				t.Errorf("%s: repeating %q gives %+v", tt.steps, step, m)
			}
		}
		origin := ""
		for _, o := range Origins(stored) {
			if o.Setting == "default_metric" {
				origin = o.From()
			}
		}
		if got := stored.DefaultCostName(); got != tt.want || origin != tt.origin {
			t.Errorf("%s: got %q from %q, want %q from %q", tt.steps, got, origin, tt.want, tt.origin)
		}
	}
}

func TestOrigins(t *testing.T) {
	b, _ := put(budget.Budget{}, "agent", "a=5 b=1 shadow")
	b, _ = put(b, "operator", "a=7 b=1 shadow")
	b, m := put(b, "apply", "b=2")
	for got, want := range map[string]string{
		fmt.Sprint(m.Replaced): "[limit b/1h (from agent /b.yaml)]",
		fmt.Sprint(m.Kept):     "[limit a/1h (from a command or API call) mode (from agent /b.yaml)]",
		fmt.Sprint(Origins(b)): "[limit a/1h (from a command or API call) " +
			"limit b/1h (from apply b.yaml) " +
			"key template (from apply b.yaml and agent /b.yaml) mode (from agent /b.yaml)]",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// An agent of release 0.4.0 replaces the definition, and leaves the records as they are.
func TestDefinitionOfAnEarlierAgentIsReplaced(t *testing.T) {
	b, _ := put(budget.Budget{}, "agent", "a=5")
	b, _ = put(b, "operator", "a=7 b=1")
	b.Owner.Digest = "old"
	if got, _ := put(b, "agent", "a=5"); VersionOf(b, Agent) != "old" ||
		!slices.Equal(got.Limits, parse("a=5").Limits) {
		t.Errorf("got %+v of version %q", got, VersionOf(b, Agent))
	}
}

func TestKeptPlanIsRemovedLater(t *testing.T) {
	old, _ := put(budget.Budget{}, "agent", "a=5 plan:a=9")
	b, _ := put(old, "agent", "a=5")
	if b = KeepPlan(b, old.Plans[0]); !b.Equal(old) {
		t.Errorf("got %+v, want %+v", b, old)
	}
	if b, _ = put(b, "agent", "a=5"); len(b.Plans) != 0 {
		t.Errorf("got the plans %v, want none", b.Plans)
	}
}

// Clusters store records. With other hashes, the next start would count as an edit of everything.
func TestRecordsKeepTheirEncoding(t *testing.T) {
	b := parse("a=5 shadow plan:a=9 free:c")
	b.Parent, b.Template, b.Degraded, b.Share = "p", "{org}", budget.DegradedShare, 2
	b.Weights = []budget.Weight{{Metric: "a", Cost: "in", Times: 2}}
	b.Regional, b.History = budget.Regional{Survive: time.Minute}, &budget.History{Days: 1}
	b.Sharing = &budget.Sharing{By: "team"}
	k := amount(5, time.Hour).Merge(paused, budget.KeyBlock).Merge(pro, budget.KeyPlan)
	w := testWriters["agent"]
	got := hash(w.Merge(budget.Budget{}, b, true).Budget.Sources[0].Record,
		w.MergeKey(none, KeyText{Settings: k}).Record)
	if want := "bHBJ2B"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
