package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/leased-io/leased/budget/quote"
)

// ErrUntrusted is matched by the error of a client whose TLS settings do not fit most nodes of its
// cluster. That is no outage.
var ErrUntrusted = errors.New("the client and the cluster do not trust each other")

// Problem is why two sides did not come to speak: a sentence for operators.
type Problem struct {
	Text  string
	Cause error // may be nil
	// Untrusted says that a peer is running, and that one side does not accept the other's protocol,
	// its certificate or the lack of one. That is misconfiguration, and no outage.
	Untrusted bool
}

// Error returns the sentence.
func (p *Problem) Error() string { return p.Text }

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Cause }

func problemf(cause error, format string, args ...any) *Problem {
	return &Problem{Text: fmt.Sprintf(format, args...), Cause: cause}
}

// untrustedf is problemf for a Problem with Untrusted set.
func untrustedf(cause error, format string, args ...any) *Problem {
	p := problemf(cause, format, args...)
	p.Untrusted = true
	return p
}

// role is a side of a connection.
type role int

const (
	calling role = iota // it opened the connection
	called
)

// explain says what a failed handshake means to this side. It returns errors of the network as they
// are.
func (s *set) explain(err error, by role) error {
	if problem, ok := errors.AsType[*Problem](err); ok {
		return problem
	}
	if alert, ok := alertOf(err); ok {
		return s.explainAlert(err, alert, by)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return untrustedf(err, "the peer uses plain text, but this side uses TLS: give the peer "+
			"certificates too")
	}
	if bad, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return s.explainCert(bad.Err, bad.UnverifiedCertificates[0])
	}
	if isOver(err) {
		return err
	}
	if isInterrupted(err) {
		return problemf(err, "%s", nameOf(err.Error()))
	}
	return untrustedf(err, "%s", nameOf(err.Error()))
}

// isInterrupted reports whether a timeout or the network has ended a handshake.
func isInterrupted(err error) bool {
	op, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && (op.Op == "read" || op.Op == "write") ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// isOver reports whether the other side has gone, or said nothing more.
func isOver(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// explainCert says why the other side's certificate is not taken.
func (s *set) explainCert(err error, cert *x509.Certificate) error {
	who := "the certificate of " + subjectOf(cert)
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		if s.roots == nil {
			return untrustedf(err, "%s was issued by %s, which is not among the system's CAs: put it "+
				"into a %s", who, nameOf(cert.Issuer.String()), CAFile)
		}
		return untrustedf(err, "%s was issued by %s, which %s does not have: it has %s",
			who, nameOf(cert.Issuer.String()), CAFile, s.issuers())
	}
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case ok && invalid.Reason == x509.Expired && time.Now().Before(invalid.Cert.NotBefore):
		return untrustedf(err, "%s is not valid before %s, and this machine's clock says %s",
			who, day(invalid.Cert.NotBefore), day(time.Now()))
	case ok && invalid.Reason == x509.Expired && invalid.Cert != cert:
		return untrustedf(err, "%s was issued by a CA that expired at %s", who,
			day(invalid.Cert.NotAfter))
	case ok && invalid.Reason == x509.Expired:
		return untrustedf(err, "%s expired at %s", who, day(cert.NotAfter))
	case ok && invalid.Reason == x509.IncompatibleUsage:
		return untrustedf(err, "%s is not for this side of a connection: members need the extended "+
			"key usages 'server auth' and 'client auth', clients the latter, and so do their CAs", who)
	}
	return untrustedf(err, "%s: %s", who, nameOf(err.Error()))
}

// badCertificate is the alert of most that refuse a certificate, of whatever reason, and
// expiredCertificate that of some.
const badCertificate, expiredCertificate tls.AlertError = 42, 45

// alerts are what the other side may say of the own certificate, by the alert's number.
var alerts = map[tls.AlertError]string{
	badCertificate:     "the peer may not trust its CA, or may expect another host name",
	43:                 "the peer does not support its type",
	expiredCertificate: "it has expired, or the clocks differ",
	46:                 "the peer's log may give the reason",
	48:                 "it was issued by a CA that the peer does not trust",
	116:                "the peer requires a certificate",
}

// alertOf returns the alert by which the other side has ended a handshake. The library's own type
// for it is not exported, so its text is compared with that of each alert.
func alertOf(err error) (tls.AlertError, bool) {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" {
		return 0, false
	}
	for alert := range alerts {
		if op.Err.Error() == alert.Error() {
			return alert, true
		}
	}
	return 0, false
}

func (s *set) explainAlert(err error, alert tls.AlertError, by role) error {
	why := alerts[alert]
	if by == calling && alert == badCertificate {
		why = "it may be for another use or cluster, or not a member certificate; the peer's log gives " +
			"the reason"
	}
	if s.own != nil && time.Now().After(s.own.Leaf.NotAfter) {
		why = alerts[expiredCertificate]
	}
	if s.own == nil {
		return untrustedf(err, "the peer requires a client certificate, but this side has only CA "+
			"certificates: put %s and %s beside %s, or start the nodes with "+
			"--tls-token-auth", CertFile, KeyFile, CAFile)
	}
	return untrustedf(err, "the peer rejected this side's certificate (of %s, for %s, until %s): %s",
		subjectOf(s.own.Leaf), hostsOf(s.own.Leaf), day(s.own.Leaf.NotAfter), why)
}

func (s *set) issuers() string {
	var names []string
	for _, ca := range s.cas {
		names = append(names, subjectOf(ca))
	}
	return strings.Join(names, ", ")
}

// subjectOf names a certificate in messages: by its subject, or by its identity if the subject has
// no common name.
func subjectOf(cert *x509.Certificate) string {
	if cert.Subject.CommonName != "" {
		return nameOf(cert.Subject.String())
	}
	return nameOf(identityOf(cert))
}

// maxName bounds a name that comes from another side, in bytes.
const maxName = 100

// nameOf returns a name that others have chosen, as it may stand in a log and in gRPC's errors.
func nameOf(text string) string {
	if len(text) > maxName {
		text = text[:maxName] + "..."
	}
	return strings.Map(func(r rune) rune {
		if !quote.IsPrint(r) || r == '"' || r == '\\' {
			return '?'
		}
		return r
	}, text)
}
