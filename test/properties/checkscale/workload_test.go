package checkscale

import (
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// protocol is how a client gets its decisions.
type protocol string

const (
	// directDecisions are sent in batches, each of which confirms the one before.
	directDecisions protocol = "direct"
	// prefetchedLeases serve non-blocking callers. Each admission has its own event.
	prefetchedLeases protocol = "prefetch"
	// exactLeases serve blocking callers, with one lease for each: the most that a trace can have.
	exactLeases protocol = "blocking"
)

const shortPeriod = time.Second

// workload is a keyed budget with one limit, and its traffic.
type workload struct {
	name     string
	limit    budget.Limit // without an amount
	protocol protocol

	// The decisions are spread over keys, each with its own holder. If hot, all are one account.
	decisions, keys int
	hot             bool
	// perSecond decisions arrive in each second, perEntry at a time.
	perSecond, perEntry int
}

// workloads returns each kind of limit with a short and a long period, under each protocol. The
// limits whose names start with "hot" have a single account.
func workloads(decisions, keys, perSecond, perEntry int) (all []workload) {
	for _, l := range []struct {
		name string
		budget.Limit
	}{
		{"window-1s", budget.Limit{Per: shortPeriod}},
		{"window-24h", budget.Limit{Per: 24 * time.Hour}},
		{"firsthit-1s", budget.Limit{FirstHit: true, Per: shortPeriod}},
		{"firsthit-24h", budget.Limit{FirstHit: true, Per: 24 * time.Hour}},
		{"calendar-day", budget.Limit{Align: budget.AlignDay}},
		{"sliding-1s", budget.Limit{Kind: budget.KindSliding, Per: shortPeriod}},
		{"sliding-1h", budget.Limit{Kind: budget.KindSliding, Per: time.Hour}},
		{"sliding-24h", budget.Limit{Kind: budget.KindSliding, Per: 24 * time.Hour}},
		{"bucket-1s", budget.Limit{Kind: budget.KindBucket, Per: shortPeriod}},
		{"bucket-1h", budget.Limit{Kind: budget.KindBucket, Per: time.Hour}},
		{"slots-1s", budget.Limit{Kind: budget.KindSlots, Per: shortPeriod}},
		{"slots-5m", budget.Limit{Kind: budget.KindSlots, Per: 5 * time.Minute}},
		{"hot-window-24h", budget.Limit{Per: 24 * time.Hour}},
		{"hot-sliding-1h", budget.Limit{Kind: budget.KindSliding, Per: time.Hour}},
		{"hot-bucket-1h", budget.Limit{Kind: budget.KindBucket, Per: time.Hour}},
	} {
		hot := strings.HasPrefix(l.name, "hot")
		for _, p := range []protocol{directDecisions, prefetchedLeases, exactLeases} {
			if p != directDecisions || l.Kind != budget.KindSlots {
				all = append(all, workload{fmt.Sprintf("%s/%s", l.name, p), l.Limit, p,
					decisions, keys, hot, perSecond, perEntry})
			}
		}
	}
	return all
}

func (w workload) accounts() int {
	if w.hot {
		return 1
	}
	return w.keys
}

// budget returns the budget. Its amount is about what an account asks for on average, in a period
// or in the whole run, so that most decisions are granted and some are denied.
func (w workload) budget() budget.Budget {
	l, perKey := w.limit, w.decisions/w.accounts()
	if l.Per == shortPeriod {
		perKey = 2 * w.perSecond / w.accounts()
	}
	l.Metric, l.Amount = "requests", budget.Credits(max(2, perKey))
	if l.Kind == budget.KindSlots {
		l.Amount = 4
	}
	return budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{l}}
}
