package certs

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// domainsFile lists the domains of the clusters that a CA has issued node certificates for, one per
// line. It is in the CA's directory.
const domainsFile = "clusters"

// Domains returns the domains of the clusters that the CA in dir serves: those that were recorded,
// and those of its node certificates in the sibling directories. Earlier releases recorded none.
func (a *Authority) Domains(dir string) ([]string, error) {
	recorded, err := readFile(filepath.Join(dir, domainsFile))
	if err != nil {
		return nil, err
	}
	domains := strings.Fields(strings.ToLower(string(recorded)))
	siblings, err := os.ReadDir(filepath.Dir(dir))
	for _, sibling := range siblings {
		if leaf := a.issuedIn(filepath.Join(filepath.Dir(dir), sibling.Name())); leaf != nil {
			domains = append(domains, nodeDomain(leaf)...)
		}
	}
	slices.Sort(domains)
	return slices.Compact(domains), err
}

// RecordDomains stores what Domains returns from now on, even if the certificates are moved away.
func RecordDomains(dir string, domains []string) error {
	return write(filepath.Join(dir, domainsFile), []byte(strings.Join(domains, "\n")+"\n"), 0o644)
}

// IssuedFor returns the domain of the node certificate in dir, or the domains that the client
// certificate there is bound to. It returns none unless this CA issued the certificate.
func (a *Authority) IssuedFor(dir string) (node, client []string) {
	leaf := a.issuedIn(dir)
	if leaf == nil {
		return nil, nil
	}
	for _, name := range boundNames(leaf) {
		client = append(client, strings.TrimPrefix(name, memberPrefix))
	}
	return nodeDomain(leaf), client
}

// nodeDomain returns the domain that Issue gave a node certificate, if it is one. Issue puts it
// after the host names, which may begin like a member name.
func nodeDomain(leaf *x509.Certificate) []string {
	names := memberNames(leaf)
	if len(names) == 0 {
		return nil
	}
	return []string{strings.TrimPrefix(names[len(names)-1], memberPrefix)}
}

// issuedIn returns the certificate in dir, or nil if there is none that this CA issued.
func (a *Authority) issuedIn(dir string) *x509.Certificate {
	data, err := readFile(filepath.Join(dir, CertFile))
	if err != nil {
		return nil
	}
	chain, err := parseCerts(data, false)
	if err != nil || chain[0].CheckSignatureFrom(a.cert) != nil {
		return nil
	}
	return chain[0]
}
