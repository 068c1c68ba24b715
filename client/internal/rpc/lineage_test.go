package rpc

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/fsm"
)

func setLineage(n *fake.Node, l lineage) {
	n.SetClusterID(l.cluster, l.before)
	n.SetLineage(fsm.Lineage{ID: l.root, Since: backup.UnixMillis(l.since)})
}

// TestClientsFollowTheirLineage: a client followed only the direct successor of its cluster, and
// did not say why it ignored another one.
func TestClientsFollowTheirLineage(t *testing.T) {
	const unrelated, notLater = "was not restored or recovered", "not known to be a later restore"
	const older = "is older than the client's: stop its nodes"
	a, b, c := lineage{cluster: "a"}, lineage{"b", "a", "a", 10}, lineage{"c", "b", "a", 20}
	for name, tt := range map[string]struct {
		own, next lineage
		refusal   string
	}{
		"sibling":                 {b, lineage{"x", "a", "a", 11}, ""},
		"grandchild":              {a, c, ""},
		"older backup":            {c, lineage{"x", "a", "a", 21}, ""},
		"sibling of a 0.4.0 one":  {lineage{cluster: "b", before: "a"}, lineage{"x", "a", "a", 1}, ""},
		"child with a slow clock": {b, lineage{"x", "b", "a", 9}, ""},
		"earlier sibling":         {b, lineage{"x", "a", "a", 9}, older},
		"sibling on 0.4.0":        {b, lineage{cluster: "x", before: "a"}, notLater},
		"grandparent":             {c, a, older},
		"parent":                  {b, a, older},
		"other lineage":           {b, lineage{"x", "y", "z", 11}, unrelated},
		"new cluster":             {a, lineage{cluster: "x"}, unrelated},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			config := Config{Unary: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}
			bubbleOf(t, config, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, batcher *Batcher) {
				setLineage(f.Node("a:1"), tt.own)
				if err := open(batcher); err != nil {
					t.Fatal(err)
				}
				setLineage(f.Node("a:1"), tt.next)
				for range 3 {
					err := open(batcher)
					if (err == nil) != (tt.refusal == "") ||
						err != nil && !strings.Contains(err.Error(), tt.refusal) {
						t.Errorf("got %v, want %q", err, tt.refusal)
					}
					pass(ignoredLogInterval)
				}
				if tt.refusal != "" && strings.Count(log.String(), tt.refusal) != 1 {
					t.Errorf("got the log %q, want %q once", log.String(), tt.refusal)
				}
			})
		})
	}
}

// TestClientsIgnoreARehearsedSibling: a later cluster of the lineage attracts no client whose own
// cluster serves.
func TestClientsIgnoreARehearsedSibling(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		for _, addr := range f.Addrs() {
			setLineage(f.Node(addr), lineage{"live", "lost", "lost", 1})
		}
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		setLineage(f.Node(c.Leader()), lineage{"copy", "lost", "lost", 2})
		if err := open(b); err == nil || !strings.Contains(err.Error(), "rehearsal") {
			t.Errorf("got %v, want the reason", err)
		}
		for range 3 * electionGrace / time.Second {
			_ = open(b) // an attempt may go to the copy
			pass(time.Second)
		}
		if got := c.identity.cluster; got != "live" {
			t.Errorf("the client belongs to cluster %q", got)
		}
	})
}
