package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// memberPrefix begins the name that the certificates of a cluster's members share.
const memberPrefix = "leased-server."

// contents are the files of a directory as they were read: nil where there is no file.
type contents struct{ ca, cert, key []byte }

func (c contents) equal(o contents) bool {
	return bytes.Equal(c.ca, o.ca) && bytes.Equal(c.cert, o.cert) && bytes.Equal(c.key, o.key)
}

// readFiles reads the files of a directory.
func readFiles(dir string) (c contents, err error) {
	if info, err := os.Stat(dir); err != nil {
		return c, err
	} else if !info.IsDir() {
		return c, fmt.Errorf("%s: is no directory: it must have %s, %s and %s",
			dir, CAFile, CertFile, KeyFile)
	}
	var problems [3]error
	c.ca, problems[0] = readFile(filepath.Join(dir, CAFile))
	c.cert, problems[1] = readFile(filepath.Join(dir, CertFile))
	c.key, problems[2] = readFile(filepath.Join(dir, KeyFile))
	return c, errors.Join(problems[:]...)
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(data) > maxFile {
		err = fmt.Errorf("%s: has more than %d bytes", path, maxFile)
	}
	return data, err
}

// set is what the files of a directory say.
type set struct {
	roots *x509.CertPool // nil: those of the system
	cas   []*x509.Certificate
	own   *tls.Certificate // nil: a client without one
	names []string         // the cluster names of the own certificate: see memberNames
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
		s.roots = x509.NewCertPool()
		for _, ca := range s.cas {
			s.roots.AddCert(ca)
		}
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
	if isEncrypted(c.key) {
		return nil, fmt.Errorf("%s: has a passphrase: write the key without one", path(KeyFile))
	}
	pair, err := tls.X509KeyPair(c.cert, c.key)
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", path(CertFile), KeyFile, err)
	}
	s.own, s.names = &pair, memberNames(pair.Leaf)
	if s.chain, err = x509.ParseCertificates(bytes.Join(pair.Certificate, nil)); err == nil {
		err = s.check(member, now)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path(CertFile), err)
	}
	s.expiring = s.firstToExpire(now)
	return s, nil
}

func parseCAs(data []byte) (cas []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		if block, data = pem.Decode(data); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("has a %s: only certificates belong there", block.Type)
		}
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		if !ca.IsCA {
			return nil, fmt.Errorf("the certificate of %s is no CA", subjectOf(ca))
		}
		cas = append(cas, ca)
	}
	if len(cas) == 0 {
		return nil, errors.New("has no certificate in PEM form")
	}
	return cas, nil
}

func isEncrypted(key []byte) bool {
	block, _ := pem.Decode(key)
	return block != nil && (block.Type == "ENCRYPTED PRIVATE KEY" ||
		strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"))
}

// check returns why others would not take the own certificate.
func (s *set) check(member bool, now time.Time) error {
	leaf := s.own.Leaf
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("expired at %s", day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("is valid from %s on, and this machine's clock says %s",
			day(leaf.NotBefore), day(now))
	case !isFor(leaf, x509.ExtKeyUsageClientAuth):
		return errors.New("is not for clients: it needs the extended key usage 'client auth'")
	case !member:
		return nil
	case !isFor(leaf, x509.ExtKeyUsageServerAuth):
		return errors.New("is not for servers: it needs the extended key usage 'server auth'")
	case len(s.names) == 0:
		return fmt.Errorf("is no member's: it needs a DNS name that begins with %s, "+
			"the same one for all members of the cluster", memberPrefix)
	}
	if _, err := s.verifyOwn(now); err != nil {
		return s.explainCert(err, leaf)
	}
	return nil
}

func isFor(leaf *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0 ||
		slices.Contains(leaf.ExtKeyUsage, usage) ||
		slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// verifyOwn returns the chains from the own certificate to the CAs.
func (s *set) verifyOwn(now time.Time) ([][]*x509.Certificate, error) {
	return s.own.Leaf.Verify(x509.VerifyOptions{
		Roots: s.roots, Intermediates: poolOf(s.chain[1:]), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// memberNames returns the names that make a certificate one of a cluster's members.
func memberNames(cert *x509.Certificate) (names []string) {
	for _, name := range cert.DNSNames {
		if name = strings.ToLower(name); strings.HasPrefix(name, memberPrefix) {
			names = append(names, name)
		}
	}
	return names
}

func day(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
