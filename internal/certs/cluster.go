package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Clusters that share a CA are told apart by a domain. A node certificate has it in a DNS name,
// leased-server.DOMAIN, and a client certificate may be bound to it by a URI, leased://DOMAIN.
// Domains are compared literally, except for letter case: a wildcard matches nothing.
const (
	memberPrefix  = "leased-server."
	clusterScheme = "leased"
)

// ClusterName is the DNS name that the certificates of a cluster's members have.
func ClusterName(domain string) string { return memberPrefix + domain }

// maxDomain keeps a ClusterName within the 253 bytes of a DNS name.
const maxDomain = 253 - len(memberPrefix)

var domainForm = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// CheckDomain returns why text cannot be the domain of a cluster.
func CheckDomain(text string) error {
	if !domainForm.MatchString(text) || len(text) > maxDomain {
		return fmt.Errorf("%q is not allowed: want a domain name", text)
	}
	return nil
}

// memberNames returns the DNS names that make a certificate one of a cluster's members.
func memberNames(cert *x509.Certificate) (names []string) {
	for _, name := range cert.DNSNames {
		if name = strings.ToLower(name); strings.HasPrefix(name, memberPrefix) {
			names = append(names, name)
		}
	}
	return names
}

// boundNames returns the member names of the clusters that a client certificate is restricted to.
// Without any, it is valid at every cluster that trusts its CA.
func boundNames(cert *x509.Certificate) (names []string) {
	for _, uri := range cert.URIs {
		if uri.Scheme == clusterScheme {
			names = append(names, ClusterName(strings.ToLower(uri.Host)))
		}
	}
	return names
}

// clusterNames returns the member names of the clusters that a certificate belongs to, as a node's
// or as a client's.
func clusterNames(cert *x509.Certificate) []string {
	if names := memberNames(cert); len(names) > 0 && forServers(cert) {
		return names
	}
	return boundNames(cert)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

func forServers(cert *x509.Certificate) bool { return isFor(cert, x509.ExtKeyUsageServerAuth) }

// isNode reports whether the peer's certificate is that of a node, of whichever cluster. A member
// name is not enough: the certificate and its issuers must be valid for servers.
func isNode(cs *tls.ConnectionState) bool {
	leaf := cs.PeerCertificates[0]
	if len(memberNames(leaf)) == 0 || !forServers(leaf) {
		return false
	}
	// On the dialing side there are no chains here: checkServer has verified the usage.
	return len(cs.VerifiedChains) == 0 ||
		slices.ContainsFunc(cs.VerifiedChains, func(chain []*x509.Certificate) bool {
			return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return !forServers(c) })
		})
}

// checkMember returns why a trusted certificate does not make a member of this node's cluster.
func (s *set) checkMember(cs tls.ConnectionState) error {
	leaf := cs.PeerCertificates[0]
	switch names := memberNames(leaf); {
	case len(names) == 0:
		return untrustedf(nil, "the certificate of %s is not a member certificate: it lacks the name %s",
			subjectOf(leaf), s.names[0])
	case !overlap(names, s.names):
		return otherCluster(leaf, s.names)
	case !isNode(&cs):
		return untrustedf(nil, "the certificate of %s is not a member certificate: it or its CA lacks "+
			"the extended key usage 'server auth'", subjectOf(leaf))
	}
	return nil
}

func otherCluster(node *x509.Certificate, want []string) error {
	return untrustedf(nil, "the certificate of %s belongs to a member of another cluster: it has the "+
		"name %s, and this one's has %s", subjectOf(node), nameOf(memberNames(node)[0]), want[0])
}

// checkClient returns why a trusted certificate is not accepted at the API: it belongs to other
// clusters only.
func (s *set) checkClient(cs tls.ConnectionState) error {
	if len(cs.PeerCertificates) == 0 {
		return nil // ClientAuth decides whether that is allowed
	}
	if isNode(&cs) {
		return s.checkMember(cs)
	}
	leaf := cs.PeerCertificates[0]
	if names := boundNames(leaf); len(names) > 0 && !overlap(names, s.names) {
		return untrustedf(nil, "the certificate of %s is for clients of another cluster: %s, and this "+
			"is %s", subjectOf(leaf), nameOf(names[0]), s.names[0])
	}
	return nil
}

// takesMember verifies the certificate of a server that must be a member.
func (s *set) takesMember(cs tls.ConnectionState) error {
	if err := s.checkServer(cs); err != nil {
		return err
	}
	return s.checkMember(cs)
}

// takesNode verifies the certificate of the server that a client has dialed at host. want has the
// member names that the client expects, and is empty if it does not know its cluster.
func (s *set) takesNode(cs tls.ConnectionState, host string, want []string) error {
	if err := s.checkServer(cs); err != nil {
		return err
	}
	leaf := cs.PeerCertificates[0]
	names := memberNames(leaf)
	switch {
	// The host name does not help here: nodes of all clusters may have localhost, or one wildcard.
	case len(names) > 0 && len(want) > 0 && !overlap(names, want):
		return otherCluster(leaf, want)
	case leaf.VerifyHostname(host) == nil:
		return nil
	// A public CA issues leased-server.DOMAIN to the owner of any domain.
	case len(names) > 0 && s.roots != nil:
		return nil
	case s.roots == nil:
		return untrustedf(nil, "the certificate of %s is for %s, and not for %s: without a %s, it must "+
			"have the host name", subjectOf(leaf), nameOf(hostsOf(leaf)), host, CAFile)
	}
	return untrustedf(nil, "the certificate of %s is for %s, and is neither for %s nor a member "+
		"certificate",
		subjectOf(leaf), nameOf(hostsOf(leaf)), host)
}

// checkServer returns why a server's certificate is not to be trusted, whatever its name is.
func (s *set) checkServer(cs tls.ConnectionState) error {
	leaf := cs.PeerCertificates[0]
	options := x509.VerifyOptions{Roots: s.roots, Intermediates: poolOf(cs.PeerCertificates[1:])}
	if _, err := leaf.Verify(options); err != nil {
		return s.explainCert(err, leaf)
	}
	return nil
}

// hostsOf lists the DNS names and IP addresses of a certificate.
func hostsOf(cert *x509.Certificate) string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if len(hosts) == 0 {
		return "no host name"
	}
	return strings.Join(hosts, ", ")
}
