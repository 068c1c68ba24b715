// Package listenpolicy has the one rule for all listeners: a listener that other hosts can reach
// must authenticate its callers, unless the operator has declared the process insecure.
package listenpolicy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// lookupTimeout bounds the resolution of one host name.
const lookupTimeout = 5 * time.Second

// Listener is an address that serves more than metrics and probes.
type Listener struct {
	// Name is the flag or field that sets Address.
	Name string
	// Address is host:port or unix:PATH. If it is empty, the listener is off.
	Address string
	// Authenticated says that the listener rejects every anonymous caller, whatever the state of the
	// cluster is.
	Authenticated bool
	// Remedy says how to enable authentication, such as "set --tls-dir".
	Remedy string
}

// Policy checks the listeners of one process.
type Policy struct {
	// Insecure permits every listener. InsecureName is the flag or field that sets it.
	Insecure     bool
	InsecureName string
}

// Check returns an error with one line for each listener that must not be opened. It may block to
// resolve host names. Malformed addresses pass, because nothing can listen on them.
func (p Policy) Check(ctx context.Context, listeners ...Listener) error {
	var errs []error
	for _, l := range listeners {
		_, _, malformed := net.SplitHostPort(l.Address)
		if p.Insecure || l.Authenticated || malformed != nil || IsLocal(ctx, l.Address) {
			continue
		}
		errs = append(errs, fmt.Errorf("%s is %q, which is not a loopback address and has no "+
			"authentication: %s, or set %s to serve anyone who can connect",
			l.Name, l.Address, l.Remedy, p.InsecureName))
	}
	return errors.Join(errs...)
}

// IsLocal reports whether only this host can connect to an address: it is unix:PATH, or its host
// has only loopback addresses. An empty host and a name that does not resolve are not local.
func IsLocal(ctx context.Context, address string) bool {
	return isLocal(ctx, address, net.DefaultResolver.LookupNetIP)
}

func isLocal(
	ctx context.Context, address string,
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error),
) bool {
	if strings.HasPrefix(address, "unix:") {
		return true
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := lookup(ctx, "ip", host)
	isRemote := func(ip netip.Addr) bool { return !ip.IsLoopback() }
	return err == nil && !slices.ContainsFunc(ips, isRemote)
}
