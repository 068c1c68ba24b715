//go:build linux

package process

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/certs"
)

// How long certificates and CAs last: as those of 'leased cert'.
const (
	certValid = 365 * 24 * time.Hour
	caValid   = 10 * certValid
)

// credentials are the certificates of a campaign. Their files are replaced in place, as an operator
// copies them: one after the other, while nodes and clients run that read them.
type credentials struct {
	scratch   string
	authority *certs.Authority // signs; nil: nobody has certificates yet
	trusted   []byte           // what everybody's ca.crt has
	holders   []holder
}

// holder is a directory with a certificate, and who that is for.
type holder struct {
	dir string
	to  certs.Subject
}

// equip gives a directory a certificate: a member's, or else a client's. If it has one already, it
// gets another.
func (c *credentials) equip(dir, name string, member bool) error {
	if c.authority == nil {
		authority, trusted, err := c.newAuthority()
		if err != nil {
			return err
		}
		c.authority, c.trusted = authority, trusted
	}
	h := holder{dir, certs.Subject{Name: name, Valid: certValid}}
	if member {
		h.to.Cluster = certs.ClusterName("test")
	}
	if !slices.ContainsFunc(c.holders, func(other holder) bool { return other.dir == dir }) {
		c.holders = append(c.holders, h)
	}
	return c.issue(h)
}

// newAuthority makes a CA, and returns what to put into ca.crt to trust it.
func (c *credentials) newAuthority() (*certs.Authority, []byte, error) {
	dir, err := os.MkdirTemp(c.scratch, "ca-")
	if err != nil {
		return nil, nil, err
	}
	authority, err := certs.NewAuthority(caValid)
	if err == nil {
		err = authority.Save(dir)
	}
	if err != nil {
		return nil, nil, err
	}
	trusted, err := os.ReadFile(filepath.Join(dir, certs.CAFile))
	return authority, trusted, err
}

// issue makes a new certificate elsewhere and copies it over the old one.
func (c *credentials) issue(h holder) error {
	fresh := h.dir + "-new"
	if err := errors.Join(c.authority.Issue(fresh, h.to), os.MkdirAll(h.dir, 0o700)); err != nil {
		return err
	}
	errs := []error{c.trust(h)}
	for _, name := range []string{certs.CertFile, certs.KeyFile} {
		data, err := os.ReadFile(filepath.Join(fresh, name))
		errs = append(errs, err, os.WriteFile(filepath.Join(h.dir, name), data, 0o600))
	}
	return errors.Join(errs...)
}

func (c *credentials) trust(h holder) error {
	return os.WriteFile(filepath.Join(h.dir, certs.CAFile), c.trusted, 0o600)
}

// each does something to all holders.
func (c *credentials) each(do func(holder) error) error {
	var errs []error
	for _, h := range c.holders {
		errs = append(errs, do(h))
	}
	return errors.Join(errs...)
}

// renew gives everybody a new certificate.
func (c *credentials) renew() error { return c.each(c.issue) }

// changeAuthority has another CA take the place of the one that signs, by the three steps of
// docs/operations/tls.md. After each, spread waits until all processes have reloaded the files.
func (c *credentials) changeAuthority(spread func() error) error {
	next, trusted, err := c.newAuthority()
	if err != nil {
		return err
	}
	c.trusted = slices.Concat(c.trusted, trusted)
	if err := errors.Join(c.each(c.trust), spread()); err != nil {
		return err
	}
	c.authority = next
	if err := errors.Join(c.renew(), spread()); err != nil {
		return err
	}
	c.trusted = trusted
	return errors.Join(c.each(c.trust), spread())
}
