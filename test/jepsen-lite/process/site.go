//go:build linux

package process

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/nodeproc"
)

// maxJoins bounds how many more servers a cluster has, for a while, than it was founded with.
const maxJoins = 2

// site is a place for a server: a host and its ports. Servers come and go, and sites stay, so
// that clients are told of all sites once.
type site struct {
	host                    *host
	api, raft, gossip, http int // ports
}

func (p *site) address(port int) string { return hostPort(p.host.address, port) }

// newSite makes the site with that number.
func (s *stage) newSite(i int) (*site, error) {
	h, err := s.nodeHost(firstNode + i)
	if err != nil {
		return nil, err
	}
	p := &site{host: h, api: 7101, raft: 7102, gossip: 7103, http: 7104}
	if s.wire != nil {
		return p, nil
	}
	for _, port := range []*int{&p.api, &p.raft, &p.gossip, &p.http} {
		if *port, err = s.reservePort(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// reservePort returns a loopback port that stays reserved until the stage's process exits, also
// while its server is down.
func (s *stage) reservePort() (int, error) {
	port, err := nodeproc.Reserve(s.ctx)
	if err != nil {
		return 0, err
	}
	address, err := netip.ParseAddrPort(port.Address)
	return int(address.Port()), err
}

// endpoints are where servers may be found.
func (s *stage) endpoints() (all []string) {
	for _, p := range s.sites {
		all = append(all, p.address(p.api))
	}
	return all
}

// raftPorts are the ports on which servers may listen for Raft.
func (s *stage) raftPorts() (all []int) {
	for _, p := range s.sites {
		all = append(all, p.raft)
	}
	return all
}

// vacant returns a site without a server, or nil. A former member gives up its site if necessary.
// Only a voter gets a site at which a moved member is still listed: the leader would replace that
// member with a new server or a non-voter there.
func (s *stage) vacant(voter bool) *site {
	available := func(p *site) bool { return s.empty(p) && (voter || !s.listsMemberAt(p)) }
	// One that a fault has in hand stays for now.
	free := slices.IndexFunc(s.former, isUsable)
	if free >= 0 && !slices.ContainsFunc(s.sites, available) {
		s.retire(s.former[free])
	}
	i := slices.IndexFunc(s.sites, available)
	if i < 0 {
		return nil
	}
	if s.guest != nil && s.guest.site == s.sites[i] {
		s.dismiss() // it holds the site's ports
	}
	return s.sites[i]
}

func (s *stage) empty(p *site) bool {
	at := func(m *member) bool { return m.site == p }
	return !slices.ContainsFunc(s.nodes, at) && !slices.ContainsFunc(s.former, at)
}

// listsMemberAt reports whether any node's last status lists a current member at the site.
func (s *stage) listsMemberAt(p *site) bool {
	for _, m := range s.nodes {
		status, _ := m.look()
		for _, listed := range status.Members {
			current := slices.ContainsFunc(s.nodes, func(n *member) bool { return n.id == listed.ID })
			if current && listed.Refused == "" && listed.RaftAddress == p.address(p.raft) {
				return true
			}
		}
	}
	return false
}

// smallDisk is the size of the tmpfs that one node's data is on. A write-ahead log allocates
// another segment at each truncation. Only what is allocated takes memory.
const smallDisk = "4g"

// newMember makes a server, with a new name and no data. A founder founds the cluster with the
// others; any other joins it.
func (s *stage) newMember(p *site, founder bool) (*member, error) {
	s.made++
	m := &member{id: fmt.Sprintf("n%d", s.made), voter: founder}
	m.script = NodeScript{
		ID: m.id, DataDir: filepath.Join(s.o.Scratch, m.id), LogStore: s.o.logStore(s.made),
		TraceDir: s.current().dir, Run: s.current().name,
		ClockPPM: []int64{-DriftPPM, DriftPPM}[s.rng.IntN(2)], Snapshots: s.o.Snapshots,
	}
	if founder {
		m.script.Expect = s.o.Nodes
	}
	m.settle(p, s.sites)
	// At least one of the founders is the product's own binary, and one runs fast.
	place := (s.made - 1) % s.o.Nodes
	m.real = s.o.Kills > 0 || s.o.scrapes() || place == 0 || place > 1 && s.rng.IntN(2) == 0
	if place == 1 {
		m.script.ClockPPM = DriftPPM
	}
	if s.o.Plant == PlantNodeJumps {
		m.real, m.script.JumpEvery, m.script.Jump = false, jumpEvery, jump
	}
	if err := os.MkdirAll(m.script.DataDir, 0o755); err != nil {
		return nil, err
	}
	if s.o.Soak {
		m.tlsDir = s.tlsDir(m.id)
		if err := s.certify(m); err != nil {
			return nil, err
		}
	}
	switch {
	case !s.tmpfs:
	case s.o.Alerts != "":
		s.mountDisk(m, ampleDisk)
	case place == s.o.Nodes-1:
		s.mountDisk(m, smallDisk)
	}
	return m, nil
}

// settle gives a server that does not run its place among all sites.
func (m *member) settle(p *site, all []*site) {
	m.site, m.host = p, p.host
	m.script.Host = p.host.address.String()
	m.script.APIPort, m.script.RaftPort, m.script.GossipPort = p.api, p.raft, p.gossip
	m.script.Join = nil
	for _, other := range all {
		if other != p {
			m.script.Join = append(m.script.Join, other.address(other.gossip))
		}
	}
}

// mountDisk puts a server's data on a disk of that size, if that is possible here.
func (s *stage) mountDisk(m *member, size string) {
	err := syscall.Mount("leased", m.script.DataDir, "tmpfs", 0, "size="+size)
	if err != nil {
		s.tmpfs = false
		s.without("full disks: mount a small one: " + err.Error())
		return
	}
	m.small = m.script.DataDir
}

// erase removes all that a server has written but its trace and its log.
func (m *member) erase() error {
	if m.small != "" {
		if err := syscall.Unmount(m.small, 0); err != nil {
			return fmt.Errorf("process: unmount the disk of %s: %w", m.id, err)
		}
		m.small = ""
	}
	return os.RemoveAll(m.script.DataDir)
}

// secure adds the stage's own certificate to a client's options, if all speak TLS.
func (s *stage) secure(options ...client.Option) []client.Option {
	if s.o.Soak {
		options = append(options, client.WithTLS(s.tlsDir(operator)))
	}
	return options
}

// reconnect replaces the status client and the admin client, which each belong to one cluster. An
// older client would wait before it follows a restore, and that wait would count against the time
// limit of the next fault. The fleet's clients keep running, and test that path.
func (s *stage) reconnect() (err error) {
	closing, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	for _, c := range []*client.Client{s.watcher, s.admin} {
		if c == nil {
			continue
		}
		if err := c.Close(closing); err != nil {
			return err
		}
	}
	s.watcher, err = client.New(s.endpoints(), s.secure(client.WithCallTimeout(lookTimeout))...)
	if err != nil {
		return err
	}
	s.admin, err = client.New(s.endpoints(), s.secure()...)
	return err
}

// names are the ids of servers, in a list.
func names(members []*member) string {
	var ids []string
	for _, m := range members {
		ids = append(ids, m.id)
	}
	return strings.Join(ids, ", ")
}
