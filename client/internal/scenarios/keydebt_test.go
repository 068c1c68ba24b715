package scenarios

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// TestRandomKeyDebts has more keys overrun their reservations than the limiter has room for.
// The usage history must have what was settled, and the trace must be valid.
func TestRandomKeyDebts(t *testing.T) {
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}
	for seed := range testseed.Range(t, tier.Sample[uint64](3)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var w World
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				w = startNodes(t, dir)
				overrunKeys(t, w, kinds[seed%uint64(len(kinds))], rand.New(rand.NewPCG(seed, 0)))
			})
			w.Judge(t)
		})
	}
}

func overrunKeys(t *testing.T, w World, kind budget.Kind, random *rand.Rand) {
	t.Helper()
	const per = 20 * time.Second
	p, ctx := start(t, w), within(t, time.Hour)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(p.Admin().PutBudget(ctx, budget.Budget{Name: "llm", Keyed: true,
		Limits: []budget.Limit{{Metric: "tokens", Kind: kind, Amount: 100, Per: per}}}))
	must(p.Admin().SetLimit(ctx, "llm", admin.LimitSetting{Metric: "tokens", Key: "0", Amount: 1000}))
	k, err := p.Keyed(ctx, "llm", client.MaxKeys(2))
	must(k, err)

	settled := int64(0)
	for range 40 {
		key, scale := random.IntN(6), int64(1)
		if key == 0 {
			scale = 10 // so its debt exceeds the amount of the other keys
		}
		if r, err := k.For(fmt.Sprint(key)).TryReserve(ctx, tokens(scale*10)); err == nil {
			used := scale * random.Int64N(200)
			must(nil, r.Settle(tokens(used)))
			settled += used
		}
		pass(time.Duration(random.IntN(3000)) * time.Millisecond)
	}
	pass(4 * per)
	must(nil, k.Close(ctx))
	page, err := p.Admin().Usage(ctx, "llm", admin.UsageQuery{Sum: true})
	if err != nil || len(page.Rows) != 1 || int64(page.Rows[0].Used) != settled {
		t.Errorf("the usage history has %+v, %v; want %d", page.Rows, err, settled)
	}
}
