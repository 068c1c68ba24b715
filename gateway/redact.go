package gateway

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/httpbody"
)

// minRandomSecret is the length from which a secret is also removed from successful responses,
// whose streams can contain errors. A shorter one, such as "ollama", may be a word of the output.
const minRandomSecret = 20

// redact removes a secret from a response, because servers echo the key that they have received.
func redact(resp *http.Response, secret string) {
	if secret == "" {
		return
	}
	for name, values := range resp.Header {
		if slices.ContainsFunc(values, func(v string) bool { return strings.Contains(v, secret) }) {
			delete(resp.Header, name)
		}
	}
	if resp.StatusCode >= http.StatusMultipleChoices ||
		len(secret) >= minRandomSecret && resp.StatusCode != http.StatusSwitchingProtocols {
		masked := httpbody.Transform(resp.Body, (&redactor{secret: []byte(secret)}).mask)
		resp.Body = httpbody.ReadCloser{Reader: masked, Closer: resp.Body}
	}
}

// redactResult removes a secret from the result of a round trip, and returns its error.
func redactResult(resp *http.Response, err error, secret string) error {
	if err == nil {
		redact(resp, secret)
	} else if secret != "" && strings.Contains(err.Error(), secret) {
		return errors.New(strings.ReplaceAll(err.Error(), secret, "[redacted]"))
	}
	return err
}

// credentialHeader matches the names of headers that carry credentials. The values of others, such
// as an API version or a project, are a legitimate part of responses. "key" must start a word or
// end the name, because it is also part of product names, as in X-Portkey-Provider.
var credentialHeader = regexp.MustCompile(
	`(?i)auth|(^|[-_]|api)key|key[-_\d]*$|token|secret|passw|cookie|credential|signature|jwt`)

// minHeaderSecret excludes values that are options, as in "X-Auth-Mode: oauth".
const minHeaderSecret = 8

// headerSecrets returns the credentials in a deployment's headers, without a scheme such as Bearer.
func headerSecrets(headers map[string]string) (secrets []string) {
	for name, value := range headers {
		if !credentialHeader.MatchString(name) {
			continue
		}
		for word := range strings.FieldsSeq(strings.ReplaceAll(value, ";", " ")) {
			if len(word) >= minHeaderSecret {
				secrets = append(secrets, word)
			}
		}
	}
	return secrets
}

var quotedString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// redactQuoted removes the quoted strings from an error message. The errors of net/http quote URLs
// and malformed responses, which may contain a query or a caller's key.
func redactQuoted(message string) string {
	return quotedString.ReplaceAllLiteralString(message, "[redacted]")
}

// proxyLogWriter logs the reverse proxy's errors at debug level, without their quoted strings.
type proxyLogWriter struct{ log *slog.Logger }

// Write implements io.Writer.
func (w proxyLogWriter) Write(line []byte) (int, error) {
	w.log.Debug(redactQuoted(strings.TrimSuffix(string(line), "\n")))
	return len(line), nil
}

// redactor overwrites a secret with asterisks, which preserves the body's length. It delays only
// bytes that may be the start of the secret, and so never the end of an event.
type redactor struct {
	secret, held []byte
}

// mask overwrites the secret in a chunk, and returns the bytes that later input cannot affect.
func (r *redactor) mask(data []byte, isLast bool) []byte {
	if len(r.held) > 0 {
		data, r.held = append(r.held, data...), nil
	}
	for rest := data; ; {
		i := bytes.Index(rest, r.secret)
		if i < 0 {
			break
		}
		copy(rest[i:], bytes.Repeat([]byte("*"), len(r.secret)))
		rest = rest[i+len(r.secret):]
	}
	for i := max(0, len(data)-len(r.secret)+1); i < len(data) && !isLast; i++ {
		if data[i] == r.secret[0] && bytes.HasPrefix(r.secret, data[i:]) {
			r.held = bytes.Clone(data[i:])
			return data[:i]
		}
	}
	return data
}
