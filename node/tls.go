package node

import "github.com/leased-io/leased/internal/certs"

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
