package testcluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/nodeproc"
	"github.com/leased-io/leased/node"
)

const (
	// stableTimeout is the heartbeat timeout and leader lease of Loopback nodes: four times the
	// production lease. It is no longer because the first election waits for it too.
	stableTimeout = time.Second
	// singleTimeout replaces it if there is only one node, which cannot lose its leadership.
	singleTimeout = 50 * time.Millisecond
	// certValidity is long enough that no node warns of an expiring certificate.
	certValidity = 365 * 24 * time.Hour
	// maxLogShown is how much of each node's log a failed test prints, in bytes.
	maxLogShown = 8000
)

// ReserveAddress returns a loopback address that stays reserved until the test ends. Servers may
// listen on it any number of times. Connections are refused while none does.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	port, err := nodeproc.Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := port.Release(); err != nil {
			t.Error(err)
		}
	})
	return port.Address
}

// DataDir returns the data directory of a Loopback or Subprocess node.
func (c *Cluster) DataDir(id string) string { return filepath.Join(c.dir, id) }

// CertDir returns the certificate directory of a node, or of "client". It needs Config.TLS.
func (c *Cluster) CertDir(name string) string { return filepath.Join(c.dir, "certs", name) }

// Log returns all that a Loopback or Subprocess node has logged, across restarts.
func (c *Cluster) Log(id string) string {
	log, _ := os.ReadFile(c.logFile(id)) // a node that never started has no log
	return string(log)
}

func (c *Cluster) logFile(id string) string { return filepath.Join(c.dir, id+".log") }

// prepareSockets reserves the addresses and issues the certificates.
func (c *Cluster) prepareSockets() {
	c.t.Helper()
	c.dir = c.t.TempDir()
	for _, m := range c.members {
		m.api, m.raft, m.gossip = ReserveAddress(c.t), ReserveAddress(c.t), ReserveAddress(c.t)
	}
	c.t.Cleanup(func() {
		for _, m := range c.members {
			if log := c.Log(m.id); c.t.Failed() && log != "" {
				c.t.Logf("the log of %s ends with:\n%s", m.id, log[max(0, len(log)-maxLogShown):])
			}
		}
	})
	if !c.cfg.TLS {
		return
	}
	ca, err := certs.NewAuthority(certValidity)
	c.check(err)
	c.check(ca.Issue(c.CertDir("client"), certs.Subject{Name: "client", Valid: certValidity}))
	for _, m := range c.members {
		c.check(ca.Issue(c.CertDir(m.id), certs.Subject{Name: m.id, Hosts: []string{"127.0.0.1"},
			Cluster: certs.ClusterName("test"), Valid: certValidity}))
	}
}

// join returns the gossip addresses that a node contacts.
func (c *Cluster) join(m *member) (addresses []string) {
	for _, other := range c.members {
		if other != m && m.bootstrapExpect != 1 {
			addresses = append(addresses, other.gossip)
		}
	}
	return addresses
}

func (c *Cluster) loopbackConfig(m *member) node.Config {
	c.t.Helper()
	log, err := os.OpenFile(c.logFile(m.id), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	c.check(err)
	m.log = log
	cfg := node.DefaultConfig()
	cfg.ID, cfg.DataDir = m.id, c.DataDir(m.id)
	cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = m.api, m.raft, m.gossip
	cfg.BootstrapExpect, cfg.Join = m.bootstrapExpect, c.join(m)
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	if c.cfg.TLS {
		cfg.TLSDir = c.CertDir(m.id)
	}
	switch {
	case c.cfg.Failover:
	case len(c.members) == 1:
		cfg.HeartbeatTimeout, cfg.LeaderLeaseTimeout = singleTimeout, singleTimeout
	default:
		cfg.HeartbeatTimeout, cfg.LeaderLeaseTimeout = stableTimeout, stableTimeout
	}
	return cfg
}
