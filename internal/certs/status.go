package certs

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// warnAhead is how long before its expiry a certificate is reported, but at most a fifth of its
// lifetime: some are renewed every day.
const warnAhead = 30 * 24 * time.Hour

// Status describes the certificates that a Store uses.
type Status struct {
	// Expires is when the chain in use expires: the earliest expiry of the leaf, its intermediates
	// and the root that it verifies against. Other CAs in ca.crt do not count. It is zero for a
	// client that has neither a certificate nor a ca.crt.
	Expires time.Time
	// Subject names the certificate that expires first, and File is the path of its file.
	Subject, File string
	// WarnFrom is when that certificate is due for renewal: 30 days before Expires, or a fifth of
	// its lifetime if that is shorter.
	WarnFrom time.Time
	// ReloadError is why the files on disk were rejected, so that earlier ones are still in use. It
	// is nil after a successful reload. Files that are inconsistent at one periodic check only are
	// assumed to be half written and are not reported.
	ReloadError error
}

// Status returns the state of the certificates in use. It does no I/O and does not block.
func (s *Store) Status() Status {
	var status Status
	if err := s.rejected.Load(); err != nil {
		status.ReloadError = *err
	}
	if first := s.current.Load().expiring; first.cert != nil {
		status.Expires, status.Subject = first.cert.NotAfter, subjectOf(first.cert)
		status.File = filepath.Join(s.dir, first.file)
		lifetime := first.cert.NotAfter.Sub(first.cert.NotBefore)
		status.WarnFrom = status.Expires.Add(-min(warnAhead, lifetime/5))
	}
	return status
}

// HasHost reports whether the certificate in use is valid for a host name or an IP address.
func (s *Store) HasHost(host string) bool {
	own := s.current.Load().own
	return own != nil && own.Leaf.VerifyHostname(host) == nil
}

// Warning says that a certificate in use expires soon or has expired. It is empty otherwise.
func (s *Store) Warning() string { return s.warningAt(time.Now()) }

func (s *Store) warningAt(now time.Time) string {
	status := s.Status()
	switch {
	case status.Expires.IsZero() || now.Before(status.WarnFrom):
		return ""
	case now.After(status.Expires):
		return fmt.Sprintf("%s has expired at %s (%s), and others refuse it: replace it",
			status.File, day(status.Expires), status.Subject)
	}
	return fmt.Sprintf("%s expires at %s (%s): replace it",
		status.File, day(status.Expires), status.Subject)
}

// located is a certificate and the name of the file that contains it.
type located struct {
	cert *x509.Certificate
	file string
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// firstToExpire returns the certificate whose expiry makes the set unusable.
func (s *set) firstToExpire(now time.Time) located {
	var chains [][]*x509.Certificate
	if s.own != nil && s.roots != nil {
		chains, _ = s.verifyOwn(now, x509.ExtKeyUsageAny) // ca.crt may lack a client's issuer
	}
	if len(chains) == 0 {
		// Which CA the servers use is unknown here, but none is valid after the last one.
		chain := slices.Clone(s.chain)
		if len(s.cas) > 0 {
			chain = append(chain, slices.MaxFunc(s.cas, byExpiry))
		}
		if len(chain) == 0 {
			return located{}
		}
		chains = append(chains, chain)
	}
	// A renewed or cross-signed CA gives several chains. The longest-lived one counts.
	var firsts []*x509.Certificate
	for _, chain := range chains {
		firsts = append(firsts, slices.MinFunc(chain, byExpiry))
	}
	first := slices.MaxFunc(firsts, byExpiry)
	if slices.ContainsFunc(s.cas, first.Equal) {
		return located{first, CAFile}
	}
	return located{first, CertFile}
}
