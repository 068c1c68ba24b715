//go:build linux

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// raftConns is how many connections a node may have open to another's Raft port: three idle ones,
// a pipeline, and one each for heartbeats, forwarded requests and digest comparisons. To any other
// port a process has one.
const raftConns = 7

// The states of /proc/net/tcp.
const (
	tcpEstablished = "01"
	tcpListen      = "0A"
)

// socket is a TCP socket. Its addresses are in the form of /proc/net/tcp.
type socket struct{ local, remote, state string }

// countDescriptors divides the open descriptors of a process into the connections that it may have
// by design, and all others. The former are opened on demand, for example by a client that tries
// another node, so their number rises and falls without any leak.
func countDescriptors(pid int, raftPorts []int) (connections, others float64, err error) {
	dir := filepath.Join("/proc", strconv.Itoa(pid))
	entries, err := os.ReadDir(filepath.Join(dir, "fd"))
	if err != nil {
		return 0, 0, err
	}
	open := map[string]bool{}
	for _, e := range entries {
		if target, err := os.Readlink(filepath.Join(dir, "fd", e.Name())); err == nil {
			open[target] = true
		}
	}
	table, err := os.ReadFile(filepath.Join(dir, "net", "tcp"))
	if err != nil {
		return 0, 0, err
	}
	var sockets []socket
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 10 {
			continue
		}
		if name := "socket:[" + f[9] + "]"; open[name] {
			delete(open, name) // a table that changes while it is read may repeat a line
			sockets = append(sockets, socket{local: f[1], remote: f[2], state: f[3]})
		}
	}
	n := expectedConnections(sockets, raftPorts)
	return float64(n), float64(len(entries) - n), nil
}

// expectedConnections counts the established connections within the bound for their destination.
// Accepted ones all count: a surplus shows in the process that dialed them. A connection that the
// peer has closed never counts.
func expectedConnections(sockets []socket, raftPorts []int) (n int) {
	dialed := map[string]int{}
	for _, s := range sockets {
		if s.state != tcpEstablished {
			continue
		}
		if slices.ContainsFunc(sockets, func(l socket) bool {
			return l.state == tcpListen && l.local == s.local
		}) {
			n++
			continue
		}
		bound := 1
		if slices.ContainsFunc(raftPorts, func(port int) bool {
			return strings.HasSuffix(s.remote, fmt.Sprintf(":%04X", port))
		}) {
			bound = raftConns
		}
		if dialed[s.remote]++; dialed[s.remote] <= bound {
			n++
		}
	}
	return n
}
