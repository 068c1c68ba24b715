package agent

import (
	"strings"
	"testing"
)

func TestNewRejectsInvalidSettings(t *testing.T) {
	for field, change := range map[string]func(*Config){
		"MaxConnections":          func(c *Config) { c.MaxConnections = -1 },
		"MaxWaiting":              func(c *Config) { c.Admission.MaxWaiting = 0 },
		"MaxPending":              func(c *Config) { c.MaxPending = -1 },
		"AllowedHosts":            func(c *Config) { c.AllowedHosts = []string{"http://a"} },
		"ThrottleKit.Fail":        func(c *Config) { c.ThrottleKit.Fail = "maybe" },
		"ThrottleKit.LeaseMargin": func(c *Config) { c.ThrottleKit.LeaseMargin = -1 },
	} {
		c := DefaultConfig()
		change(&c)
		if _, err := New(c); err == nil || !strings.HasPrefix(err.Error(), field+" ") {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
