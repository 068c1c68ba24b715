package rpc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/leased-io/leased/internal/textfile"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Bounds of a token and of its file, in bytes.
const (
	maxToken     = 256
	maxTokenFile = 4 * maxToken
)

// Token says who a client is. It is never in a text: not in errors, and not in a log.
type Token struct {
	Text string // the token itself; empty: File has it, or there is none
	File string // is read for each stream and each call of its own, so that tokens can be replaced
	// InPlainText lets the token travel in plain text to other machines.
	InPlainText bool
}

// token is a client's token as it is now.
type token struct {
	Token

	mu sync.Mutex // guards Text
}

// open returns nil if there is no token, and an error that does not have it if it is malformed.
func (t Token) open() (*token, error) {
	if t.Text == "" && t.File == "" {
		return nil, nil
	}
	opened := &token{Token: t}
	var err error
	if t.File != "" {
		// A pipe can be read only once, and opening it again may block.
		if info, err := os.Stat(t.File); err == nil && !info.Mode().IsRegular() {
			opened.File = ""
		}
		opened.Text, err = readToken(t.File)
	} else {
		opened.Text = trimToken(t.Text)
		err = checkToken(opened.Text)
	}
	if err != nil {
		return nil, Invalidf("token: %w", err)
	}
	return opened, nil
}

func readToken(file string) (string, error) {
	data, err := textfile.ReadFile(file, maxTokenFile)
	if err != nil {
		return "", err
	}
	text := trimToken(string(data))
	if err := checkToken(text); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}

// trimToken removes what editors and secret stores put around a token.
func trimToken(text string) string { return strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) }

func checkToken(text string) error {
	switch {
	case text == "":
		return errors.New("it is empty")
	case len(text) > maxToken:
		return fmt.Errorf("it has %d bytes, the maximum is %d", len(text), maxToken)
	case strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("it contains whitespace or non-ASCII characters")
	}
	return nil
}

// now returns the token. While its file cannot be read, that is the one before.
func (t *token) now() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.File != "" {
		if text, err := readToken(t.File); err == nil {
			t.Text = text
		}
	}
	return t.Text
}

// tokenFor shows a client's token to the node at an address.
type tokenFor struct {
	*token
	addr string
}

var _ credentials.PerRPCCredentials = tokenFor{}

// GetRequestMetadata returns what is added to a call, unless others could read it on the way.
func (t tokenFor) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if !t.InPlainText && !wire.IsLoopback(t.addr) {
		info, _ := credentials.RequestInfoFromContext(ctx)
		if credentials.CheckSecurityLevel(info.AuthInfo, credentials.PrivacyAndIntegrity) != nil {
			return nil, wire.DecodeFailure(&leasedv1.Failure{Code: uint32(codes.PermissionDenied),
				Reason: wire.ReasonNotAllowed, Message: "refusing to send a token to " + t.addr +
					" in plain text: use TLS"})
		}
	}
	return map[string]string{wire.TokenHeader: t.now()}, nil
}

// RequireTransportSecurity reports false, since GetRequestMetadata sees to it where it matters.
func (tokenFor) RequireTransportSecurity() bool { return false }

// mayFollow reports whether calls may go to a leader that another node names. Where it would not be
// shown the token, that node passes them on.
func (c *Cluster) mayFollow(leader string) bool {
	return c.token == nil || c.token.InPlainText || c.secured || wire.IsLoopback(leader)
}
