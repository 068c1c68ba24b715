package peers

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// BenchmarkReserve counts reservations that are settled with half of what they had taken, each of
// which is one admission: of a limiter for each caller, and of a counter in one Redis without
// persistence, which a script raises if there is room, and the settlement lowers.
func BenchmarkReserve(b *testing.B) {
	b.Run("leased", func(b *testing.B) {
		policy := budget.Budget{Name: "reserved", Limits: []budget.Limit{{Metric: "tokens",
			Kind: budget.KindWindow, Amount: budget.MaxAmount, Per: time.Minute}}}
		f := &fleet{endpoints: startLeased(b), policy: policy}
		run(b, target{sampled: oneOf, open: func(b *testing.B, n int) []caller {
			all := f.open(b, n)
			for i, l := range f.limiters {
				all[i] = func(ctx context.Context) error { return reserveAndSettle(ctx, l) }
			}
			return all
		}})
	})
	b.Run("redis", func(b *testing.B) {
		address := startRedis(b, []string{"--save", "", "--appendonly", "no"})
		run(b, target{sampled: 1, open: func(b *testing.B, n int) []caller {
			c := redis.NewClient(&redis.Options{Addr: address, PoolSize: n, MinIdleConns: n})
			b.Cleanup(func() {
				if err := c.Close(); err != nil {
					b.Error(err)
				}
			})
			all := make([]caller, n)
			for i := range all {
				all[i] = func(ctx context.Context) error { return raiseAndLower(ctx, c) }
			}
			return all
		}})
	})
}

func reserveAndSettle(ctx context.Context, l *client.Limiter) error {
	r, err := l.Reserve(ctx, client.Cost{"tokens": 2})
	if err != nil {
		return err
	}
	return r.Settle(client.Cost{"tokens": 1})
}

// raiseBy takes credits of a counter if there is room for them.
var raiseBy = redis.NewScript(`
	local n = redis.call("INCRBY", KEYS[1], ARGV[1])
	if n <= tonumber(ARGV[2]) then return 1 end
	redis.call("DECRBY", KEYS[1], ARGV[1])
	return 0`)

func raiseAndLower(ctx context.Context, c *redis.Client) error {
	taken, err := raiseBy.Run(ctx, c, []string{"tokens"}, 2, int64(budget.MaxAmount)).Int()
	if err != nil {
		return err
	}
	if taken != 1 {
		return errRefused
	}
	return c.DecrBy(ctx, "tokens", 1).Err()
}
