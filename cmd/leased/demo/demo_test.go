package demo

import (
	"errors"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// TestMain finds goroutines that outlive their node. Memberlist does not join a probe that is
// under way when it shuts down: that one ends by itself, within gossip's timeout.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

func TestValidate(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"4 nodes is not allowed: want 1, 3 or 5": func(c *Config) { c.Nodes = 4 },
		"1 node with a kill is not allowed: want --no-kill, or more nodes: no node would be left to " +
			"become leader": func(c *Config) { c.Nodes = 1 },
		"2001 limiters is not allowed: want 1..2000": func(c *Config) { c.Limiters = 2001 },
		"a duration of 3s is not allowed: want at least 4s": func(c *Config) {
			c.Duration = 3 * time.Second
		},
		"a speed-up of -1 is not allowed: want more than 0": func(c *Config) { c.Speedup = -1 },
	} {
		cfg := DefaultConfig()
		change(&cfg)
		err := cfg.Validate()
		if err == nil || err.Error() != want || !errors.Is(err, ErrConfig) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if err := DefaultConfig().Validate(); err != nil {
		t.Error(err)
	}
}

func TestPolicy(t *testing.T) {
	rate := Rate{RequestsPerSec: 10, TokensPerSec: 20_000, LargestTokens: 8000}
	cfg := DefaultConfig()
	cfg.Speedup = 27
	b, err := cfg.policy(rate)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Validate(); err != nil {
		t.Error(err)
	}
	if r, k := b.Limits[0].Amount, b.Limits[1].Amount; r != 200 || k != 360_000 {
		t.Errorf("got %d requests and %d tokens, want 200 and 360,000", r, k)
	}
	for _, speedup := range []float64{0.59, 1001} {
		cfg.Speedup = speedup
		if _, err := cfg.policy(rate); !errors.Is(err, ErrConfig) {
			t.Errorf("a speed-up of %g: %v", speedup, err)
		}
	}
}
