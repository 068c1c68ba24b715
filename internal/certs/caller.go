package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/credentials"

	"github.com/leased-io/leased/budget/quote"
)

// maxIdentity bounds a client's name in bytes, as access rules do.
const maxIdentity = 256

// CallerOf returns the name in the certificate of an API connection, and whether it is a member's
// certificate. The name is empty if there is none. A Gate has rejected the certificates of other
// clusters in the handshake, so a node certificate is that of a member.
func CallerOf(info credentials.AuthInfo) (name string, member bool) {
	secure, ok := info.(credentials.TLSInfo)
	if !ok {
		return "", false
	}
	return PeerOf(&secure.State)
}

// PeerOf is CallerOf for the state of a connection, which is nil for plain text.
func PeerOf(state *tls.ConnectionState) (name string, member bool) {
	if state == nil || len(state.PeerCertificates) == 0 {
		return "", false
	}
	return bounded(identityOf(state.PeerCertificates[0])), isNode(state)
}

// WithoutCertificate reports whether a connection uses TLS and its client presented no certificate.
func WithoutCertificate(info credentials.AuthInfo) bool {
	secure, ok := info.(credentials.TLSInfo)
	return ok && len(secure.State.PeerCertificates) == 0
}

// identityOf returns the name that access rules know a certificate by. A subject without a common
// name comes last, because CAs give the same one to many: all of SPIRE's have O=SPIRE,C=US.
func identityOf(cert *x509.Certificate) string {
	if cert.Subject.CommonName != "" {
		return cert.Subject.CommonName
	}
	uri := uriOf(cert)
	switch {
	// Access rules of earlier releases name a certificate with an empty subject by its DNS name.
	case len(cert.DNSNames) > 0 && (uri == "" || len(cert.Subject.Names) == 0):
		return cert.DNSNames[0]
	case uri != "":
		return uri
	case len(cert.EmailAddresses) > 0:
		return cert.EmailAddresses[0]
	}
	if subject := cert.Subject.String(); subject != "" {
		return subject
	}
	return "number " + cert.SerialNumber.Text(16)
}

// uriOf returns the SPIFFE ID of a certificate, or else its first URI that is no cluster binding.
func uriOf(cert *x509.Certificate) (first string) {
	for _, uri := range slices.Backward(cert.URIs) {
		if uri.Scheme == "spiffe" {
			return uri.String()
		}
		if uri.Scheme != clusterScheme {
			first = uri.String()
		}
	}
	return first
}

// bounded returns a name that is printable and at most maxIdentity bytes long. A name that has to
// be altered gets its hash appended, so that different names stay different.
func bounded(name string) string {
	unprintable := func(r rune) bool { return !quote.IsPrint(r) }
	if len(name) <= maxIdentity && !strings.ContainsFunc(name, unprintable) {
		return name
	}
	hash := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s#%x", strings.ToValidUTF8(nameOf(name), "?"), hash[:16])
}
