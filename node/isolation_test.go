package node

import (
	"strings"
	"testing"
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
