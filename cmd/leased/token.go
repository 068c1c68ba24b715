package main

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
)

// A client says who it is by its certificate or by a token. A token is never an argument, which
// other users of a machine could see.
const (
	tokenEnv       = "LEASED_TOKEN"
	tokenFileFlag  = "token-file"
	tokenFileUsage = "access token `file` (env " + tokenEnv + ": the token)"
)

type tokenKey struct{}

// clientOptionsKey is the context key of further options for every client of a command. Tests use
// it to connect commands to an in-memory cluster.
type clientOptionsKey struct{}

// withToken returns a context whose commands show a token, unless they are given a file of one. It
// is no default of a flag, which a help text would print.
func withToken(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, tokenKey{}, token)
}

// tlsClusterEnv replaces the default of --tls-cluster.
const (
	tlsClusterEnv  = "LEASED_TLS_CLUSTER"
	tlsClusterFlag = "tls-cluster"
)

// authFlags say how a client and the nodes authenticate each other.
type authFlags struct {
	tlsDir      string // empty: plain text, unless tlsSystemCA is set
	tlsSystemCA bool
	tlsCluster  string // empty: as the client's certificate says
	tokenFile   string // empty: perhaps the environment has a token
	flagSet     *pflag.FlagSet
}

func (a *authFlags) addAuthFlags(flags *pflag.FlagSet) {
	a.flagSet = flags
	flags.StringVar(&a.tlsDir, tlsDirFlag, "", tlsDirUsage)
	flags.BoolVar(&a.tlsSystemCA, "tls-system-ca", false,
		"use TLS with the system CAs instead of --tls-dir")
	flags.StringVar(&a.tlsCluster, tlsClusterFlag, "",
		"accept only nodes of this `domain` (env "+tlsClusterEnv+")")
	flags.StringVar(&a.tokenFile, tokenFileFlag, "", tokenFileUsage)
}

// clientOptions returns the flags as options of a client.
func (a *authFlags) clientOptions(ctx context.Context) []client.Option {
	options := []client.Option{client.WithTLS(a.tlsDir), client.WithTLSCluster(a.tlsCluster)}
	if a.tlsSystemCA {
		options = append(options, client.WithTLSSystemCA())
		if !a.flagSet.Changed(tlsDirFlag) { // a flag takes precedence over the environment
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
