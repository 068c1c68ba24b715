package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/atomicfile"
)

const (
	// CAKeyFile is the key of a CA, beside its CAFile. It belongs on no node.
	CAKeyFile = "ca.key"
	// backdate keeps a new certificate from being refused by a machine whose clock is behind.
	backdate = time.Hour
)

// ErrNoAuthority is returned when a directory has neither file of a CA.
var ErrNoAuthority = errors.New("certs: no CA")

// ErrNameConstraint is returned when the name constraints of a CA exclude a name of the subject.
var ErrNameConstraint = errors.New("the CA's name constraints exclude a name")

// Authority is a CA with its key.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
	pem  []byte // the CAs that its certificates trust
	// parents are the issuers of an intermediate CA, upwards, as far as its ca.crt has them.
	parents []*x509.Certificate
}

// NewAuthority makes a CA.
func NewAuthority(valid time.Duration) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		// Two CAs of one operator can be told apart by their names.
		Subject: pkix.Name{CommonName: fmt.Sprintf("leased CA %s %s",
			now.UTC().Format("2006-01-02"), rand.Text()[:6])},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(valid),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert: cert, key: key, pem: encode("CERTIFICATE", der)}, err
}

// OpenAuthority reads the CA of a directory: the certificate in ca.crt that ca.key belongs to. It
// may be an intermediate CA. The error matches ErrNoAuthority if both files are absent.
func OpenAuthority(dir string) (*Authority, error) {
	certPath, keyPath := filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile)
	certText, certErr := readFile(certPath)
	keyText, keyErr := readFile(keyPath)
	switch err := errors.Join(certErr, keyErr); {
	case err != nil:
		return nil, err
	case certText == nil && keyText == nil:
		return nil, ErrNoAuthority
	case certText == nil:
		return nil, fmt.Errorf("%s: is missing, but %s exists", certPath, CAKeyFile)
	case keyText == nil:
		return nil, fmt.Errorf("%s: is missing, but %s exists", keyPath, CAFile)
	}
	cas, err := parseCAs(certText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certPath, err)
	}
	a := &Authority{pem: encodeCerts(cas...)}
	// Of a CA that was renewed with the same key, the certificate that expires last is used.
	slices.SortStableFunc(cas, func(a, b *x509.Certificate) int { return byExpiry(b, a) })
	pair, ordered, err := keyPair(cas, keyText)
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", certPath, CAKeyFile, err)
	}
	a.cert, a.key = pair.Leaf, pair.PrivateKey.(crypto.Signer) // all that X509KeyPair parses are
	for child, others := a.cert, ordered[1:]; !isRoot(child); {
		i := slices.IndexFunc(others, func(ca *x509.Certificate) bool {
			return child.CheckSignatureFrom(ca) == nil
		})
		if i < 0 {
			break
		}
		child = others[i]
		a.parents, others = append(a.parents, child), slices.Delete(others, i, i+1)
	}
	return a, nil
}

func isRoot(ca *x509.Certificate) bool { return bytes.Equal(ca.RawSubject, ca.RawIssuer) }

// chain returns the CA and its issuers, upwards.
func (a *Authority) chain() []*x509.Certificate {
	return append([]*x509.Certificate{a.cert}, a.parents...)
}

// Save writes the CA into a directory, which only its owner can read.
func (a *Authority) Save(dir string) error {
	key, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return err
	}
	return errors.Join(
		os.MkdirAll(dir, 0o700),
		write(filepath.Join(dir, CAKeyFile), encode("PRIVATE KEY", key), 0o600),
		write(filepath.Join(dir, CAFile), a.pem, 0o644))
}

// Ends returns when the CA or one of its issuers expires.
func (a *Authority) Ends() time.Time { return slices.MinFunc(a.chain(), byExpiry).NotAfter }

// Subject is who a certificate is for.
type Subject struct {
	Name  string   // of the server or the client
	Hosts []string // names and IP addresses
	// Cluster makes it a member's: the name that the certificates of all members have.
	Cluster string
	// Domains restricts a client's certificate to these clusters; empty: all that trust the CA.
	Domains []string
	Valid   time.Duration // but not beyond the CA
}

// Issue writes a new certificate and key for a subject into a directory, with the CA. The three
// files are what a Store reads. Only their owner can read the key. Nothing is written if peers
// would reject the certificate.
func (a *Authority) Issue(dir string, to Subject) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.CreateCertificate(rand.Reader, a.template(to), a.cert, key.Public(), a.key)
	if err != nil {
		return err
	}
	leaf, err := x509.ParseCertificate(der)
	if err == nil {
		err = a.verify(leaf)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", to.Name, err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	// Peers that trust the root alone need the intermediate CAs.
	chain := append([]*x509.Certificate{leaf}, slices.DeleteFunc(a.chain(), isRoot)...)
	return errors.Join(
		os.MkdirAll(dir, 0o700),
		write(filepath.Join(dir, CAFile), a.pem, 0o644),
		write(filepath.Join(dir, KeyFile), encode("PRIVATE KEY", private), 0o600),
		write(filepath.Join(dir, CertFile), encodeCerts(chain...), 0o644))
}

func (a *Authority) template(to Subject) *x509.Certificate {
	now := time.Now()
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: to.Name},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(to.Valid),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.Ends()) {
		template.NotAfter = a.Ends()
	}
	for _, host := range to.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	for _, domain := range to.Domains {
		template.URIs = append(template.URIs, &url.URL{Scheme: clusterScheme, Host: domain})
	}
	if to.Cluster != "" {
		template.DNSNames = append(template.DNSNames, to.Cluster)
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	return template
}

// verify returns why the constraints of the CA or its issuers make a new certificate invalid.
func (a *Authority) verify(leaf *x509.Certificate) error {
	chain := a.chain()
	for _, usage := range leaf.ExtKeyUsage {
		_, err := leaf.Verify(x509.VerifyOptions{
			Roots: poolOf(chain[len(chain)-1:]), Intermediates: poolOf(chain),
			CurrentTime: leaf.NotAfter, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
		if ok && invalid.Reason == x509.CANotAuthorizedForThisName {
			return fmt.Errorf("%w: %s", ErrNameConstraint, invalid.Detail)
		}
		if err != nil {
			return fmt.Errorf("the CA cannot issue a valid certificate: %w", err)
		}
	}
	return nil
}

// write replaces a file atomically. It ignores the umask, because other users read certificates.
func write(path string, data []byte, mode os.FileMode) error {
	f, err := atomicfile.Create(path, mode)
	if err != nil {
		return err
	}
	defer f.Discard()
	_, err = f.Write(data)
	if err := errors.Join(err, f.Chmod(mode)); err != nil {
		return err
	}
	return f.Commit()
}
