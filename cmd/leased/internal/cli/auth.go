package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
)

// The name and help text of --tls-dir, which every command has that connects or listens.
const (
	TLSDirFlag  = "tls-dir"
	TLSDirUsage = "`directory` of ca.crt, tls.crt and tls.key (env " + TLSDirEnv + ")"
)

const tlsClusterFlag = "tls-cluster"

// tokenKey is the context key of the token from the environment. The token is never a flag value:
// other users of the machine can read arguments, and help texts print defaults.
type tokenKey struct{}

type clientOptionsKey struct{}

// WithClientOptions returns a context whose commands add options to each client that they create.
// Tests use it to connect commands to an in-memory cluster.
func WithClientOptions(ctx context.Context, options []client.Option) context.Context {
	return context.WithValue(ctx, clientOptionsKey{}, options)
}

// AuthFlags configure how a client and the nodes authenticate each other.
type AuthFlags struct {
	TLSDir      string // empty: plaintext, unless TLSSystemCA is set
	TLSSystemCA bool
	tlsCluster  string // empty: the domain of the client's certificate
	tokenFile   string // empty: the token in the environment, if any
	flagSet     *pflag.FlagSet
}

// AddAuthFlags registers the TLS and token flags.
func (a *AuthFlags) AddAuthFlags(flags *pflag.FlagSet) {
	a.flagSet = flags
	flags.StringVar(&a.TLSDir, TLSDirFlag, "", TLSDirUsage)
	flags.BoolVar(&a.TLSSystemCA, "tls-system-ca", false,
		"use TLS with the system CAs instead of --tls-dir")
	flags.StringVar(&a.tlsCluster, tlsClusterFlag, "",
		"accept only nodes of this `domain` (env "+TLSClusterEnv+")")
	flags.StringVar(&a.tokenFile, "token-file", "",
		"access token `file` (env "+TokenEnv+": the token)")
}

// Fingerprint identifies the credentials without revealing them. It covers the paths of files
// instead of their contents, so that it survives a rotation.
func (a *AuthFlags) Fingerprint(ctx context.Context) string {
	token, _ := ctx.Value(tokenKey{}).(string)
	return fmt.Sprintf("%x", sha256.Sum256(
		fmt.Appendf(nil, "%q", []string{absolute(a.TLSDir), cmp.Or(absolute(a.tokenFile), token)})))
}

// absolute returns the absolute form of a path. An empty path stays empty.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// ClientOptions returns the client options that the flags and the environment select.
func (a *AuthFlags) ClientOptions(ctx context.Context) []client.Option {
	options := []client.Option{client.WithTLS(a.TLSDir), client.WithTLSCluster(a.tlsCluster)}
	if a.TLSSystemCA {
		options = append(options, client.WithTLSSystemCA())
		if !a.flagSet.Changed(TLSDirFlag) { // a flag takes precedence over the environment
			options = append(options, client.WithTLS(""))
		}
	}
	if token, _ := ctx.Value(tokenKey{}).(string); a.tokenFile != "" {
		options = append(options, client.WithTokenFile(a.tokenFile))
	} else if token != "" {
		options = append(options, client.WithToken(token))
	}
	more, _ := ctx.Value(clientOptionsKey{}).([]client.Option)
	return append(options, more...)
}
