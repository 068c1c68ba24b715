package main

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
	known     []string // the domains of the clusters that the CA serves; may be unknown
}

// subjects returns the certificates to issue, the nodes' first, and adds their domain to known.
// newCA says that the CA was just created, and defaultClient that no client was named.
func (d *certDomains) subjects(
	hosts []certHost, newCA, defaultClient bool,
) (subjects []certs.Subject, err error) {
	given := strings.ToLower(d.flags.cluster)
	// The default says nothing about an existing CA, whose domain may just not be on record.
	if len(hosts) > 0 && (d.flags.clusterSet || newCA) && !slices.Contains(d.known, given) {
		d.known = append(d.known, given)
	}
	for _, h := range hosts {
		domain, err := d.ofNode(h.name, given)
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, certs.Subject{Name: h.name, Hosts: h.hosts, Valid: d.flags.valid,
			Cluster: certs.ClusterName(domain)})
	}
	for _, name := range d.flags.clients {
		_, bound := d.authority.IssuedFor(filepath.Join(d.flags.out, name))
		switch {
		case defaultClient: // the run for each cluster rewrites it, so it is valid at all of them
			bound = slices.Clone(d.known)
		case d.flags.clusterSet:
			bound = []string{given}
		case len(bound) == 0 && len(d.known) == 1:
			bound = slices.Clone(d.known)
		}
		slices.Sort(bound)
		subjects = append(subjects,
			certs.Subject{Name: name, Valid: d.flags.valid, Domains: slices.Compact(bound)})
	}
	return subjects, nil
}

// ofNode returns the domain of a node: that of --cluster, of its previous certificate, of the CA's
// only cluster, or the default.
func (d *certDomains) ofNode(name, given string) (string, error) {
	previous, _ := d.authority.IssuedFor(filepath.Join(d.flags.out, name))
	switch {
	case d.flags.clusterSet:
		return given, nil
	case len(previous) > 0:
		return previous[0], nil
	case len(d.known) == 1:
		return d.known[0], nil
	case len(d.known) == 0 || slices.Contains(d.known, given):
		return given, nil
	}
	return "", fmt.Errorf("the CA serves several clusters (%s): specify the cluster of "+
		"%s with --cluster",
		strings.Join(d.known, ", "), name)
}
