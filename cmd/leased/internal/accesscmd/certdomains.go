package accesscmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/certs"
)

// certDomains decides which cluster each certificate of 'leased cert' is for.
type certDomains struct {
	flags     *certFlags
	authority *certs.Authority
	known     []string // the recorded domains of the clusters that the CA serves; may be empty
}

// subjects returns the certificates to issue, node certificates first, and adds their domain to
// known. newCA is true if the CA was just created, and defaultClient if no client was named.
func (d *certDomains) subjects(
	hosts []certHost, newCA, defaultClient bool,
) (subjects []certs.Subject, err error) {
	flagDomain := strings.ToLower(d.flags.cluster)
	// The default domain does not apply to an existing CA, whose domain may be unrecorded.
	if len(hosts) > 0 && (d.flags.clusterSet || newCA) && !slices.Contains(d.known, flagDomain) {
		d.known = append(d.known, flagDomain)
	}
	for _, h := range hosts {
		domain, err := d.nodeDomain(h.name, flagDomain)
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, certs.Subject{Name: h.name, Hosts: h.hosts, Valid: d.flags.valid,
			Cluster: certs.ClusterName(domain)})
	}
	for _, name := range d.flags.clients {
		_, domains := d.authority.IssuedFor(filepath.Join(d.flags.out, name))
		switch {
		case defaultClient: // every run rewrites this certificate, so it must suit all clusters
			domains = slices.Clone(d.known)
		case d.flags.clusterSet:
			domains = []string{flagDomain}
		case len(domains) == 0 && len(d.known) == 1:
			domains = slices.Clone(d.known)
		}
		slices.Sort(domains)
		subjects = append(subjects,
			certs.Subject{Name: name, Valid: d.flags.valid, Domains: slices.Compact(domains)})
	}
	return subjects, nil
}

// nodeDomain returns the domain of a node: that of --cluster, of its previous certificate, of the
// CA's only cluster, or the default.
func (d *certDomains) nodeDomain(name, flagDomain string) (string, error) {
	previous, _ := d.authority.IssuedFor(filepath.Join(d.flags.out, name))
	switch {
	case d.flags.clusterSet:
		return flagDomain, nil
	case len(previous) > 0:
		return previous[0], nil
	case len(d.known) == 1:
		return d.known[0], nil
	case len(d.known) == 0 || slices.Contains(d.known, flagDomain):
		return flagDomain, nil
	}
	return "", fmt.Errorf("the CA serves several clusters (%s): specify the cluster of "+
		"%s with --cluster", strings.Join(d.known, ", "), name)
}
