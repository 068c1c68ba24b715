package node

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestIsolationNeedsASingleNode(t *testing.T) {
	c := DefaultConfig()
	c.DataDir, c.ListenAPI, c.BootstrapExpect, c.Isolation = "data", "127.0.0.1:0", 1, &Isolation{}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	c.ListenGossip = "127.0.0.1:0"
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "Isolation") {
		t.Errorf("with gossip: got %v, want an error about Isolation", err)
	}
}

func TestIsolationNeverSetsTimeBack(t *testing.T) {
	i := &Isolation{Resume: func(budget.Instant) budget.Instant { return 5 }}
	for logged, want := range map[budget.Instant]budget.Instant{3: 5, 7: 7} {
		if got := i.epochStart(logged); got != want {
			t.Errorf("logged %d: got %d, want %d", logged, got, want)
		}
	}
}
