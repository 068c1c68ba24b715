package node

import (
	"context"
	"net"

	"github.com/leased-io/leased/internal/listenpolicy"
)

// CheckListeners returns an error for each listener that other hosts could use without
// authentication, unless Insecure is set. Start calls it. Unlike Validate, it may block to resolve
// host names.
func (c Config) CheckListeners(ctx context.Context) error {
	remedy := "set TLSDir to certificates from 'leased cert'"
	if c.TLSOptional {
		remedy = "remove TLSOptional"
	}
	listener := func(field, address string) listenpolicy.Listener {
		return listenpolicy.Listener{Name: field, Address: address, Authenticated: c.requiresTLS(),
			Remedy: remedy}
	}
	api, raft := listener("ListenAPI", c.ListenAPI), listener("ListenRaft", c.ListenRaft)
	if c.APIListener != nil {
		api = listener("APIListener", "")
		if tcp, ok := c.APIListener.Addr().(*net.TCPAddr); ok {
			api.Address = tcp.String()
		}
	}
	if c.RaftTransport != nil || c.Isolation != nil {
		raft.Address = ""
	}
	return listenpolicy.Policy{Insecure: c.Insecure, InsecureName: "Insecure"}.Check(ctx, api, raft,
		listener("ListenGossip", c.ListenGossip), listener("ListenHTTP", c.ListenHTTP))
}

// isExposed reports whether the node has a listener that only Insecure permits.
func (c Config) isExposed(ctx context.Context) bool {
	c.Insecure = false
	return c.CheckListeners(ctx) != nil
}

// requiresTLS reports whether every caller needs a certificate or, with TLSTokenAuth, a token.
func (c Config) requiresTLS() bool { return c.TLSDir != "" && !c.TLSOptional }
