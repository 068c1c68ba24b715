package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	beginLine   = regexp.MustCompile(`(?m)^-----BEGIN `)
	indentation = regexp.MustCompile(`(?m)^[ \t]+`)
)

// decodePEM returns the blocks of a file as editors, templates and secret stores write it: with
// byte order marks, in UTF-16, with CRLF, indented, or with text between the blocks. A damaged
// block is an error, where encoding/pem would skip it.
func decodePEM(data []byte, what string) (blocks []*pem.Block, err error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		data = bytes.ReplaceAll(data[2:], []byte{0}, nil) // PEM is ASCII
	}
	rest := indentation.ReplaceAll(bytes.ReplaceAll(data, []byte("\ufeff"), nil), nil)
	// Vault returns PEM without a final newline, so concatenated blocks share a line.
	rest = bytes.ReplaceAll(rest, []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
	begun := len(beginLine.FindAllIndex(rest, -1))
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		blocks = append(blocks, block)
	}
	switch {
	case len(blocks) > 0 && len(blocks) == begun:
		return blocks, nil
	case bytes.Contains(data, []byte(`-----\n`)):
		return nil, errors.New(`has \n in place of line breaks: decode the JSON string (jq -r)`)
	case begun > 0:
		return nil, errors.New("has a PEM block that is truncated or damaged")
	case bytes.HasPrefix(bytes.TrimSpace(data), []byte("LS0tLS1CRUdJTi")):
		return nil, errors.New("is base64-encoded PEM: decode it (base64 -d)")
	}
	return nil, fmt.Errorf("has no %s in PEM form: convert DER or PKCS#12 with openssl", what)
}

// parseCerts returns the certificates of a file. If only is set, any other block is an error.
func parseCerts(data []byte, only bool) (certs []*x509.Certificate, err error) {
	blocks, err := decodePEM(data, "certificate")
	if err != nil {
		return nil, err
	}
	for _, block := range blocks {
		if block.Type != "CERTIFICATE" {
			if only {
				return nil, fmt.Errorf("has a %s: only certificates belong there", block.Type)
			}
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certs = append(certs, cert)
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("has a %s and no certificate", blocks[0].Type)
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

// parseKey returns the private key of a file, as plain PEM.
func parseKey(data []byte) ([]byte, error) {
	blocks, err := decodePEM(data, "private key")
	if err != nil {
		return nil, err
	}
	for _, block := range blocks {
		switch {
		case !strings.HasSuffix(block.Type, "PRIVATE KEY"): // EC PARAMETERS, or a certificate
		case block.Type == "ENCRYPTED PRIVATE KEY" ||
			strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			return nil, errors.New("has a passphrase: write the key without one")
		case block.Type == "OPENSSH PRIVATE KEY":
			return nil, errors.New("is an OpenSSH key: want PKCS#8, PKCS#1 or SEC 1")
		default:
			return encode(block.Type, block.Bytes), nil
		}
	}
	return nil, fmt.Errorf("has a %s and no private key", blocks[0].Type)
}

// keyPair pairs a key with its certificate, wherever that is among certs. The chain that it
// returns has that certificate first.
func keyPair(certs []*x509.Certificate, key []byte) (*tls.Certificate, []*x509.Certificate, error) {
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
		if first == nil {
			first = err
		}
	}
	return nil, nil, first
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
