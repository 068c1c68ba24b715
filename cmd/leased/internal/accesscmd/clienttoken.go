package accesscmd

import (
	"io"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin/accesspolicy"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/textfile"
)

// The bounds of a token that leased did not generate. The cluster stores an unsalted hash, which
// would not protect a short token.
const minTokenLen, maxTokenLen = 32, 256

// readClientTokens reads the files of --client-token, and returns the hashes by client name.
func readClientTokens(
	values []string, clients []access.Client, stdin io.Reader,
) (map[string]access.TokenHash, error) {
	hashes := map[string]access.TokenHash{}
	for _, value := range values {
		name, file, _ := strings.Cut(value, "=")
		switch _, repeated := hashes[name]; {
		case file == "":
			return nil, cli.UsageErrorf("--client-token must have the form NAME=FILE")
		case accesspolicy.Index(clients, name) < 0:
			return nil, cli.UsageErrorf("--client-token: the access files have no client %q", name)
		case repeated:
			return nil, cli.UsageErrorf("--client-token is repeated for client %q", name)
		}
		data, err := textfile.Read(file, stdin, 4*maxTokenLen)
		if err != nil {
			return nil, cli.UsageErrorf("--client-token of client %q: %w", name, err)
		}
		token := strings.TrimSpace(string(textfile.Decode(data)))
		if len(token) < minTokenLen || len(token) > maxTokenLen ||
			strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return nil, cli.UsageErrorf("--client-token: the token in %s has %d bytes: it must be %d to "+
				"%d printable ASCII characters without spaces", file, len(token), minTokenLen, maxTokenLen)
		}
		hashes[name] = access.HashToken(token)
	}
	return hashes, nil
}
