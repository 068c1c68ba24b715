package page

import (
	"errors"
	"net/http"
	"strings"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/wire"
)

// Viewer is who looks at the page.
type Viewer struct {
	From  string // the address that he calls from
	Token string // what he shows to prove who he is; empty: nothing
	// Private says that nobody else can have read the token on its way.
	Private bool
	// Name is that of the viewer's verified client certificate; empty: there is none. Member says that
	// it is a node's certificate.
	Name   string
	Member bool
}

// Refusal is why somebody is shown nothing.
type Refusal struct {
	Status int // http.StatusUnauthorized: with another token he may see something
	Why    string
}

// Error says why.
func (r *Refusal) Error() string { return r.Why }

// viewerOf returns who makes a request. Programs show a token as "Bearer", browsers as the password
// of any user.
func viewerOf(r *http.Request) Viewer {
	by := Viewer{From: r.RemoteAddr, Private: r.TLS != nil || wire.IsLoopback(r.RemoteAddr)}
	by.Name, by.Member = certs.PeerOf(r.TLS)
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if _, password, basic := r.BasicAuth(); basic {
		by.Token = password
	} else if strings.EqualFold(scheme, "Bearer") {
		by.Token = strings.TrimSpace(token)
	}
	return by
}

// signIn has a browser ask for a token, which it then shows with each request to this node until it
// ends. It leads back to the page once the token is good.
func (s Site) signIn(w http.ResponseWriter, r *http.Request) {
	by := viewerOf(r)
	switch {
	case s.CertificateOnly && by.Name == "": // the browser offers its certificates in the handshake
		w.Header().Set("Location", "https://"+r.Host+"/")
		w.WriteHeader(http.StatusSeeOther)
		return
	case !by.Private && s.TLS:
		w.Header().Set("Location", "https://"+r.Host+r.URL.Path)
		w.WriteHeader(http.StatusSeeOther)
		return
	case !by.Private:
		http.Error(w, "This node does not use TLS, so others on the network could read your token: use "+
			"'leased top', or a tunnel to this port, such as ssh -L.", http.StatusForbidden)
		return
	}
	_, err := s.Document(by, "")
	refused, is := errors.AsType[*Refusal](err)
	if by.Token != "" && (!is || refused.Status != http.StatusUnauthorized) {
		w.Header().Set("Location", ".")
		w.WriteHeader(http.StatusSeeOther)
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="leased", charset="UTF-8"`)
	http.Error(w, "Sign in with any user name, and your token as the password.",
		http.StatusUnauthorized)
}
