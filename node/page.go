package node

import (
	"context"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/netip"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node/internal/page"
	"github.com/leased-io/leased/transport"
)

// addPage serves the web UI, which shows a viewer what the API would show the same credentials.
func (n *Node) addPage(mux *http.ServeMux) {
	log := certs.NewQuietLog(n.log)
	auth := viewerAuth{required: n.cfg.requiresTLS(), adminToken: n.adminToken,
		certificateOnly: n.cfg.requiresTLS() && !n.cfg.TLSTokenAuth}
	document := func(by page.Viewer, find string) ([]byte, error) {
		grants, err := auth.authorize(n.fsm.Rights(), by)
		if err == nil {
			return n.overview(viewerContext(by), transport.OverviewQuery{By: grants, Find: find})
		}
		if from, parsed := netip.ParseAddrPort(by.From); parsed == nil {
			log.Warn("request rejected", certs.Web.Name, net.TCPAddrFromAddrPort(from), err)
		}
		return nil, err
	}
	page.Site{TLS: n.certs != nil, CertificateOnly: auth.certificateOnly, Document: document}.Add(mux)
}

// viewerContext returns the context in which a follower queries the leader for a viewer.
func viewerContext(by page.Viewer) context.Context {
	ctx := context.Background() // the query has its own timeout
	if by.Token != "" {
		ctx = context.WithValue(ctx, webTokenKey{}, true)
	}
	host, _, _ := net.SplitHostPort(by.From) // empty on error
	return transport.WithWebViewer(ctx, host, by.Token,
		access.Caller{Name: by.Name, Member: by.Member})
}

const (
	plainToken = "the token was sent in plain text, so others on the network may have it: " +
		"rotate it, and use https"
	needsCertificate = "this node requires a client certificate: import one into your browser and " +
		"use https, or run 'leased top'"
	needsAdminToken = "this node requires its admin token"
)

// viewerAuth has the credentials that the node's API requires, which the web UI requires too.
type viewerAuth struct {
	required        bool   // a viewer needs a certificate or a known token
	certificateOnly bool   // a token does not replace the certificate
	adminToken      string // needed while access control is off; empty: there is none
}

// authorize returns what a viewer may see, or a *page.Refusal. Tokens are as long as keys, so
// they cannot be guessed.
func (a viewerAuth) authorize(rights *access.Rights, by page.Viewer) (access.Grants, error) {
	caller := access.Caller{Name: by.Name, Member: by.Member, TokenOnly: a.required && by.Name == ""}
	if by.Token != "" {
		caller.Token, caller.HasToken = access.HashToken(by.Token), true
	}
	switch {
	case rights != nil && caller.HasToken && !by.Private:
		return access.Grants{}, &page.Refusal{Status: http.StatusForbidden, Why: plainToken}
	case a.certificateOnly && by.Name == "":
		return access.Grants{}, &page.Refusal{Status: http.StatusUnauthorized, Why: needsCertificate}
	case rights == nil && a.adminToken != "" &&
		subtle.ConstantTimeCompare([]byte(by.Token), []byte(a.adminToken)) != 1:
		return access.Grants{}, &page.Refusal{Status: http.StatusUnauthorized, Why: needsAdminToken}
	}
	grants, err := transport.MayLook(rights, caller)
	switch {
	case err == nil:
		return grants, nil
	case caller.HasToken && errors.Is(err, transport.ErrNotAllowed):
		return grants, &page.Refusal{Status: http.StatusForbidden, Why: err.Error()}
	}
	return grants, &page.Refusal{Status: http.StatusUnauthorized, Why: err.Error()}
}

// gated is a listener whose connections begin as the gate wants it.
type gated struct {
	net.Listener
	gate *certs.Gate
}

// Accept returns the next connection.
func (g gated) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return g.gate.Server(conn, certs.Web), nil
}

type connKey struct{}

func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// encrypted says in each request whether it came by TLS. net/http knows that of its own connections
// only.
func encrypted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, gated := r.Context().Value(connKey{}).(*certs.Conn); gated {
			r.TLS = conn.State()
		}
		next.ServeHTTP(w, r)
	})
}
