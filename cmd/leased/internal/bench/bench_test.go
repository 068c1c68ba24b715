package bench

import (
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/leased-io/leased/cmd/leased/demo"
)

func TestValidate(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"limiters": {func(c *Config) { c.Limiters, c.Clients = 0, 1 },
			`limiters 0 is not allowed: want 1..10000`},
		"clients": {func(c *Config) { c.Clients = 101 },
			`clients 101 is not allowed: want at least 1, and no more than the number of limiters`},
		"rate":     {func(c *Config) { c.Rate = -1 }, `rate -1 is not allowed: want 1..1000000 per s.*`},
		"load":     {func(c *Config) { c.Load = 11 }, `load 11 is not allowed: want above 0, at .*`},
		"duration": {func(c *Config) { c.Duration = 1 }, `duration 1ns is not allowed: want 1s..1h.*`},
		"window":   {func(c *Config) { c.Window = 1 }, `window 1ns is not allowed: want .*`},
		"kill": {func(c *Config) { c.Endpoints = []string{"a:1"} },
			`kill true is not allowed: want --no-kill with --endpoints: .*`},
		"trace": {func(c *Config) { c.Endpoints, c.TraceDir, c.Kill = []string{"a:1"}, "x", false },
			`trace directory x is not allowed: want none with --endpoints: .*`},
		"budget": {func(c *Config) { c.Rate, c.Window = 1, 10*time.Millisecond },
			`budget 0 is not allowed: want 1..\d+ credits per window: .*`},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := DefaultConfig()
			tc.change(&cfg)
			err := cfg.Validate()
			if !errors.Is(err, demo.ErrConfig) ||
				!regexp.MustCompile(`^`+tc.want+`$`).MatchString(err.Error()) {
				t.Errorf("got %v, want %s", err, tc.want)
			}
		})
	}
	if err := DefaultConfig().Validate(); err != nil {
		t.Error(err)
	}
}
