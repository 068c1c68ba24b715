package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/leased-io/leased/internal/textfile"
)

// beginLine matches the start of a block that is not commented out.
var beginLine = regexp.MustCompile(`(?m)^[^#\n]*-----BEGIN `)

// encrypted matches the marks of a key with a passphrase, in PKCS#8 and in OpenSSL's older form.
var encrypted = regexp.MustCompile(`ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED`)

// ReadPEM reads a PEM file of at most 1 MiB, in the form that encoding/pem expects.
func ReadPEM(path string) ([]byte, error) {
	text, err := textfile.ReadFile(path, maxFile)
	// Concatenated files keep their byte-order marks. Vault's lack a final newline, so their blocks
	// share a line.
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	return bytes.ReplaceAll(text, []byte("----------BEGIN "), []byte("-----\n-----BEGIN ")), err
}

// parseCerts returns the certificates of a file. If only is set, any other block is an error. So is
// a damaged block, which encoding/pem would skip.
func parseCerts(data []byte, only bool) (certs []*x509.Certificate, err error) {
	blocks := 0
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		blocks++
		switch {
		case block.Type == "CERTIFICATE":
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, err
			}
			certs = append(certs, cert)
		case only:
			return nil, fmt.Errorf("has a %s: only certificates belong there", block.Type)
		}
	}
	switch {
	case blocks < len(beginLine.FindAllIndex(data, blocks+1)):
		return nil, errors.New("has a PEM block that is truncated or damaged: each -----BEGIN must " +
			"start a line, without indentation or quotes")
	case len(certs) == 0:
		return nil, errors.New("has no certificate in PEM form: decode base64, or convert DER or " +
			"PKCS#12 with openssl")
	}
	return certs, nil
}

func parseCAs(data []byte) ([]*x509.Certificate, error) {
	cas, err := parseCerts(data, true)
	for _, ca := range cas {
		if !ca.IsCA && ca.Version >= 3 { // version 1 has no extension to say so
			return nil, fmt.Errorf("the certificate of %s is not a CA certificate", subjectOf(ca))
		}
	}
	return cas, err
}

// keyPair pairs a key with its certificate, wherever that is among certs. The chain that it
// returns has that certificate first.
func keyPair(certs []*x509.Certificate, key []byte) (*tls.Certificate, []*x509.Certificate, error) {
	if encrypted.Match(key) {
		return nil, nil, errors.New("has a passphrase: write the key without one")
	}
	var first error
	for i, leaf := range certs {
		pair, err := tls.X509KeyPair(encodeCerts(leaf), key)
		if err == nil {
			chain := slices.Concat(certs[i:i+1], certs[:i], certs[i+1:])
			for _, cert := range chain[1:] {
				pair.Certificate = append(pair.Certificate, cert.Raw)
			}
			pair.Leaf = leaf
			return &pair, chain, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, nil, fmt.Errorf("%w: want the certificate's key in PEM form (PKCS#8, PKCS#1 or SEC "+
		"1), without indentation", first)
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func encodeCerts(certs ...*x509.Certificate) (text []byte) {
	for _, cert := range certs {
		text = append(text, encode("CERTIFICATE", cert.Raw)...)
	}
	return text
}
