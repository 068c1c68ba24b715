package raftio

import (
	"net"
	"strings"
)

// Address is a server's address in raft's configuration: where it is reached, and which disk must
// answer there. Its text is DISK@HOST:PORT.
//
// A server is its disk. It may come back at another address, and another server may have its old
// one by then, or its id. So every connection begins with a greeting that names the disk: see
// greeting.go.
type Address struct {
	Disk     string // the name of a data directory; empty: any server there may answer
	HostPort string // a host's name stays a name, so that the server may change its IP address
}

var _ net.Addr = Address{}

// ParseAddress reads the text of an address.
func ParseAddress(text string) Address {
	if disk, hostPort, ok := strings.Cut(text, "@"); ok {
		return Address{Disk: disk, HostPort: hostPort}
	}
	return Address{HostPort: text}
}

// Network is always TCP.
func (a Address) Network() string { return "tcp" }

// String returns the address's text.
func (a Address) String() string {
	if a.Disk == "" {
		return a.HostPort
	}
	return a.Disk + "@" + a.HostPort
}
