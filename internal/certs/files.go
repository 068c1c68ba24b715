package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The files of a directory. Secrets of Kubernetes that hold certificates have the same names.
const (
	CAFile   = "ca.crt"  // CAs that are trusted: one or more, in PEM
	CertFile = "tls.crt" // the certificate and those between it and its CA, in PEM
	KeyFile  = "tls.key" // its private key, in PEM, without a passphrase
)

// maxFile bounds the size of a file in bytes: thousands of certificates.
const maxFile = 1 << 20

// maxReads bounds how often files that keep changing are read.
const maxReads = 4

// contents are the files of a directory as they were read: nil where there is no file.
type contents struct{ ca, cert, key []byte }

func (c contents) equal(o contents) bool {
	return bytes.Equal(c.ca, o.ca) && bytes.Equal(c.cert, o.cert) && bytes.Equal(c.key, o.key)
}

// readFiles reads the files of a directory until two reads agree. Kubernetes replaces them by
// swapping a symbolic link, which may happen between two files of one read.
func readFiles(dir string) (contents, error) {
	c, err := readOnce(dir)
	for range maxReads - 1 {
		before, failed := c, err != nil
		if c, err = readOnce(dir); c.equal(before) && failed == (err != nil) {
			break
		}
	}
	return c, err
}

func readOnce(dir string) (c contents, err error) {
	if info, err := os.Stat(dir); err != nil {
		return c, err
	} else if !info.IsDir() {
		return c, fmt.Errorf("%s: is not a directory: it must have %s, %s and %s",
			dir, CAFile, CertFile, KeyFile)
	}
	var problems [3]error
	c.ca, problems[0] = readFile(filepath.Join(dir, CAFile))
	c.cert, problems[1] = readFile(filepath.Join(dir, CertFile))
	c.key, problems[2] = readFile(filepath.Join(dir, KeyFile))
	return c, errors.Join(problems[:]...)
}

func readFile(path string) ([]byte, error) {
	data, err := ReadPEM(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// set is what the files of a directory say.
type set struct {
	roots *x509.CertPool // nil: those of the system
	cas   []*x509.Certificate
	own   *tls.Certificate // nil: a client without one
	names []string         // the clusters of the own certificate: see clusterNames
	// chain is what tls.crt contains, the leaf first.
	chain []*x509.Certificate
	// expiring is the certificate in use that expires first.
	expiring located
}

// parse checks the files of a directory and returns what they say. A member needs all of them, and
// a certificate that the others will take. An error begins with the name of the file.
func (c contents) parse(dir string, member bool, now time.Time) (s *set, err error) {
	s = &set{}
	path := func(name string) string { return filepath.Join(dir, name) }
	if len(c.ca) > 0 {
		if s.cas, err = parseCAs(c.ca); err != nil {
			return nil, fmt.Errorf("%s: %w", path(CAFile), err)
		}
		s.roots = poolOf(s.cas)
	}
	switch has := len(c.cert) > 0; {
	case member && s.roots == nil:
		return nil, fmt.Errorf("%s: is missing or empty", path(CAFile))
	case !has && (member || len(c.key) > 0):
		return nil, fmt.Errorf("%s: is missing or empty", path(CertFile))
	case !has:
		s.expiring = s.firstToExpire(now)
		return s, nil
	case len(c.key) == 0:
		return nil, fmt.Errorf("%s: is missing or empty", path(KeyFile))
	}
	certs, err := parseCerts(c.cert, false)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path(CertFile), err)
	}
	s.own, s.chain, err = keyPair(certs, c.key)
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", path(CertFile), KeyFile, err)
	}
	s.names = clusterNames(s.own.Leaf)
	if err := s.check(member, now); err != nil {
		return nil, fmt.Errorf("%s: %w", path(CertFile), err)
	}
	s.expiring = s.firstToExpire(now)
	return s, nil
}

// checkReload returns why next must not replace s while the program runs. A file that vanishes must
// not widen trust to the system's CAs, and a wrong renewal must not cut a node off its cluster.
func (s *set) checkReload(next *set, dir string, member bool) error {
	switch {
	case s.roots != nil && next.roots == nil:
		return fmt.Errorf("%s: is missing or empty", filepath.Join(dir, CAFile))
	case s.own != nil && next.own == nil:
		return fmt.Errorf("%s: is missing or empty", filepath.Join(dir, CertFile))
	case member && !overlap(s.names, next.names):
		return fmt.Errorf("%s: is for another cluster: it has the name %s and lacks %s",
			filepath.Join(dir, CertFile), next.names[0], s.names[0])
	}
	return nil
}

// check returns why others would not take the own certificate.
func (s *set) check(member bool, now time.Time) error {
	leaf := s.own.Leaf
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("expired at %s", day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("is not valid before %s, and this machine's clock says %s",
			day(leaf.NotBefore), day(now))
	case !isFor(leaf, x509.ExtKeyUsageClientAuth):
		return errors.New("is not for clients: it needs the extended key usage 'client auth'")
	case !member:
		return nil
	case !isFor(leaf, x509.ExtKeyUsageServerAuth):
		return errors.New("is not for servers: it needs the extended key usage 'server auth'")
	case len(memberNames(leaf)) == 0:
		return fmt.Errorf("is not a member certificate: it needs a DNS name that begins with %s, the "+
			"same one for all members of the cluster", memberPrefix)
	}
	// An intermediate CA may restrict the usages of all that it issues.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := s.verifyOwn(now, usage); err != nil {
			return s.explainCert(err, leaf)
		}
	}
	return nil
}

func isFor(leaf *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0 ||
		slices.Contains(leaf.ExtKeyUsage, usage) ||
		slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// verifyOwn returns the chains from the own certificate to the CAs.
func (s *set) verifyOwn(now time.Time, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	return s.own.Leaf.Verify(x509.VerifyOptions{
		Roots: s.roots, Intermediates: poolOf(s.chain[1:]), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{usage},
	})
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

func day(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
