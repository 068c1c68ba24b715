package node

import (
	"net"
	"strings"

	"github.com/leased-io/leased/internal/cluster/certs"
)

// openGate reads the node's certificates, if it has any, and decides how connections begin.
func (n *Node) openGate() (err error) {
	if n.cfg.TLSDir != "" {
		if n.certs, err = certs.Open(n.cfg.TLSDir, true, n.log); err != nil {
			return err
		}
	}
	n.gate = certs.NewGate(n.certs, n.cfg.TLSOptional, n.log)
	if n.cfg.TLSTokenAuth {
		n.gate.AllowTokenAuth()
	}
	n.identity.gate = n.gate
	return nil
}

// ReloadCertificates reads the files of Config.TLSDir now. The node does so every ten seconds by
// itself. Files that do not fit together leave the earlier ones in force; the log says why.
func (n *Node) ReloadCertificates() {
	n.log.Info("reloading certificates; other changes need a restart")
	if n.certs != nil {
		n.certs.Look(true)
	}
}

// plainText returns where this node takes plain text from other machines. It is empty if all ports
// take TLS only, or nobody but this machine reaches them.
func (n *Node) plainText() (exposed []string) {
	if n.cfg.requiresTLS() {
		return nil
	}
	at := func(what string, address net.Addr) {
		if tcp, ok := address.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
			exposed = append(exposed, what+" "+address.String())
		}
	}
	at("api", n.apiListener.Addr())
	if n.conns != nil {
		at("raft", n.conns.Calls().Addr())
	}
	if gossip := n.finder.address(); gossip != "" && !isLoopback(gossip) {
		exposed = append(exposed, "gossip "+gossip)
	}
	return exposed
}

// plainWarning says what others on the network may do; empty: nothing.
func (n *Node) plainWarning() string {
	exposed := n.plainText()
	if len(exposed) == 0 {
		return ""
	}
	return "plain text connections from other hosts are accepted at " + strings.Join(exposed, ", ") +
		": any host on that network can read and change all data; create certificates with 'leased cert'"
}
