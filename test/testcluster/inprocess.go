package testcluster

import (
	"context"
	"errors"

	"github.com/leased-io/leased/node"
)

// inProcess is an InMemory or Loopback node.
type inProcess struct{ *node.Node }

// Node returns a running node of an InMemory or Loopback cluster.
func (c *Cluster) Node(id string) *node.Node {
	c.t.Helper()
	n, ok := c.member(id).running.(inProcess)
	if !ok {
		c.t.Fatalf("testcluster: node %s is not running in this process", id)
	}
	return n.Node
}

func (c *Cluster) startInProcess(cfg node.Config) instance {
	c.t.Helper()
	if c.cfg.Configure != nil {
		c.cfg.Configure(&cfg)
	}
	n, err := node.Start(c.t.Context(), cfg)
	c.check(err)
	return inProcess{n}
}

func (n inProcess) Stop() error { return n.Node.Stop(context.Background()) }

func (n inProcess) status() (status, error) {
	select {
	case <-n.Done():
		return status{}, errors.Join(errExited, n.Err())
	default:
	}
	st := n.Status()
	s := status{removed: st.State == "removed", applied: st.Applied, digest: st.Digest,
		version: int(st.Rules), maxVersion: int(st.MaxRules)}
	if id, api := n.Leader(); api != "" {
		s.leader = id
	}
	for _, m := range st.Members {
		if m.Voter && m.Alive {
			s.voters = append(s.voters, m.ID)
		}
	}
	return s, nil
}
