package throttlekit

import (
	"cmp"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
)

// overrideFor is how long an adapted limit lasts without traffic. Then initialLimit applies again.
const overrideFor = 10 * time.Minute

// guardEntry is a concurrency block of the policy file.
type guardEntry struct {
	MinLimit     int64 `yaml:"minLimit"`
	MaxLimit     int64 `yaml:"maxLimit"`
	InitialLimit int64 `yaml:"initialLimit"`
	Algorithm    string
	RTTWindow    int `yaml:"rttWindow"`
	Smoothing    float64
	Tolerance    float64
	BackoffRatio float64 `yaml:"backoffRatio"`
}

// guard adapts a concurrency limit to the latency of the work. The limit in force is an override of
// the budget's amount, so all agents share it and the cluster enforces it. Each agent adds the
// change that its own samples suggest, and never sets more than MaxLimit.
type guard struct {
	guardEntry
	budget budget.Budget

	mu          sync.Mutex
	shared      int64   // the limit in force, as last seen
	change      float64 // suggested since it was last published
	sampled     bool    // since then
	publishedAt time.Time
	// usual is the long-term average of the latency, and last its latest sample, in seconds.
	usual, last float64
}

func (e guardEntry) guard(name string) (*guard, error) {
	e.MaxLimit = cmp.Or(e.MaxLimit, max(512, e.MinLimit))
	e.MinLimit = cmp.Or(e.MinLimit, min(4, e.MaxLimit))
	e.InitialLimit = cmp.Or(e.InitialLimit, e.MinLimit)
	e.Algorithm, e.RTTWindow = cmp.Or(e.Algorithm, "gradient2"), cmp.Or(e.RTTWindow, 100)
	e.Smoothing, e.Tolerance = cmp.Or(e.Smoothing, 0.2), cmp.Or(e.Tolerance, 2)
	e.BackoffRatio = cmp.Or(e.BackoffRatio, 0.9)
	switch {
	case e.MinLimit < 1 || e.InitialLimit < e.MinLimit || e.MaxLimit < e.InitialLimit ||
		e.MaxLimit > int64(budget.MaxSlotHolders):
		return nil, fmt.Errorf("minLimit, initialLimit and maxLimit are %d, %d and %d, must be in this "+
			"order and in 1..%d", e.MinLimit, e.InitialLimit, e.MaxLimit, budget.MaxSlotHolders)
	case e.Algorithm != "gradient2" && e.Algorithm != "aimd":
		return nil, fmt.Errorf("algorithm: is %.40q, must be gradient2 or aimd", e.Algorithm)
	case !isFraction(e.Smoothing) || !isFraction(e.BackoffRatio):
		return nil, fmt.Errorf("smoothing and backoffRatio are %g and %g, must be above 0 and at most 1",
			e.Smoothing, e.BackoffRatio)
	case e.RTTWindow < 1 || !isFraction(1/e.Tolerance):
		return nil, fmt.Errorf("rttWindow and tolerance are %d and %g, must be at least 1",
			e.RTTWindow, e.Tolerance)
	}
	// In strict mode no agent holds idle slots, so the slots in use are known exactly.
	b := budget.Budget{Name: name, Rules: budget.Rules{Mode: budget.ModeStrict},
		Limits: []budget.Limit{{Metric: metric, Kind: budget.KindSlots,
			Amount: budget.Credits(e.InitialLimit), Per: slotLease}}}
	return &guard{guardEntry: e, budget: b.Canonical(), shared: e.InitialLimit}, b.Validate()
}

func isFraction(x float64) bool { return x > 0 && x <= 1 }

func (g *guard) clamp(limit float64) float64 {
	return min(max(limit, float64(g.MinLimit)), float64(g.MaxLimit))
}

// observe notes the limit in force.
func (g *guard) observe(limit int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shared = limit
}

// lastLatency returns the duration of the latest work.
func (g *guard) lastLatency() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Duration(g.last * float64(time.Second))
}

// sample takes the outcome of one piece of work, which began when inFlight slots were in use. The
// algorithms are those of Netflix's concurrency-limits.
func (g *guard) sample(took time.Duration, inFlight int64, dropped bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	limit := g.clamp(float64(g.shared) + g.change)
	if !dropped {
		g.last = max(took.Seconds(), 1e-6)
		g.usual = cmp.Or(g.usual, g.last)
		g.usual += (g.last - g.usual) / float64(g.RTTWindow)
	}
	gradient := min(max(g.Tolerance*g.usual/max(g.last, 1e-6), 0.5), 1)
	switch {
	case dropped, g.Algorithm == "aimd" && gradient < 1:
		limit *= g.BackoffRatio
	case 2*inFlight < g.shared && gradient == 1: // the limit is not what holds the work back
	case g.Algorithm == "aimd":
		limit++
	default:
		limit += g.Smoothing * (limit*gradient + math.Sqrt(limit) - limit)
	}
	// Until the next publication, no sample shows the effect of a higher limit.
	limit = min(limit, 2*float64(g.shared))
	g.change, g.sampled = g.clamp(limit)-float64(g.shared), true
}

// nextLimit returns the limit to publish now, and false if there is none.
func (g *guard) nextLimit() (int64, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	step := math.Trunc(g.change)
	limit := int64(g.clamp(float64(g.shared) + step))
	expiring := g.sampled && limit != g.InitialLimit && time.Since(g.publishedAt) > overrideFor/2
	if g.shared == 0 || limit == g.shared && !expiring { // 0: an operator has blocked the budget
		return 0, false
	}
	g.shared, g.change, g.sampled, g.publishedAt = limit, g.change-step, false, time.Now()
	return limit, true
}
