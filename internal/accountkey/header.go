package accountkey

import (
	"encoding/base64"
	"errors"
	"net/textproto"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/keymatch"
)

// Header returns the key for the value of a header or of gRPC metadata, or "" if the value is
// blank. The keys for Authorization and Cookie are hashed. A value that is an address or a network
// gets the prefix "header:" unless the header is named for one, so that a client cannot name the
// account or the settings of an address.
func Header(name, value string) string {
	if value = trimSpace(value); value == "" {
		return ""
	}
	switch textproto.CanonicalMIMEHeaderKey(name) {
	case "Authorization":
		return Secret(normalizeCredentials(value))
	case "Proxy-Authorization":
		return Escape(normalizeCredentials(value))
	case "Cookie":
		return Secret(normalizeCookies(value))
	case "Host", "X-Forwarded-Host":
		return Host(value)
	}
	if hasAddress(value) && !addressHeader.MatchString(name) {
		value = "header:" + value
	}
	return Escape(value)
}

// addressHeader matches the names of headers in which proxies pass the client's address, such as
// X-Real-IP, CF-Connecting-IP, X-Envoy-External-Address and X-Original-Forwarded-For.
var addressHeader = regexp.MustCompile(
	`(?i)(^|[-_])((client|real|remote)?(ip|ipv4|ipv6|addr|address)|forwarded[-_]for)($|[-_])`)

// hasAddress reports whether a value is an address or a network, or has one as a part of a Join.
func hasAddress(value string) bool {
	for part := range strings.SplitSeq(value, "|") {
		if _, ok := keymatch.Network(part); ok {
			return true
		}
	}
	return false
}

// PlainHeader returns the value of a header in its usual spelling, for a front end that uses the
// value itself as a key.
func PlainHeader(name, value string) string {
	if textproto.CanonicalMIMEHeaderKey(name) == "Authorization" {
		return normalizeCredentials(trimSpace(value))
	}
	return trimSpace(value)
}

// Bearer returns the key for a bearer token, which is that of its Authorization header.
func Bearer(token string) string { return Secret("Bearer " + trimSpace(token)) }

// BearerToken returns the token in the value of an Authorization header, or "" if it has none or
// another scheme. The error does not contain the value.
func BearerToken(authorization string) (string, error) {
	scheme, token := cutScheme(trimSpace(authorization))
	switch {
	case !strings.EqualFold(scheme, "Bearer"):
		return "", nil
	case strings.ContainsAny(token, whitespace): // an application might ignore the second word
		return "", errors.New("the bearer token has several words, must have one")
	}
	return token, nil
}

func cutScheme(value string) (scheme, credentials string) {
	i := strings.IndexAny(value, whitespace)
	if i < 0 {
		return "", value
	}
	return value[:i], trimSpace(value[i:])
}

// irregularSchemes are the usual spellings of schemes that are not capitalized like header names.
// Adding one changes the keys of its callers.
var irregularSchemes = []string{"ApiKey", "AWS", "AWS4-HMAC-SHA256", "DPoP", "GenieKey", "GNAP",
	"HMAC", "HMAC-SHA256", "HOBA", "JWT", "NTLM", "OAuth", "PrivateToken", "SCRAM-SHA-1",
	"SCRAM-SHA-256", "SharedAccessSignature", "SharedKey", "SSWS", "vapid"}

// normalizeCredentials returns the usual spelling of the scheme, one space and the credentials (RFC
// 9110, section 11.4). A value of one word is a token without a scheme, whose case matters.
func normalizeCredentials(value string) string {
	scheme, credentials := cutScheme(value)
	if scheme == "" {
		return value
	}
	usual := textproto.CanonicalMIMEHeaderKey(scheme)
	for _, irregular := range irregularSchemes {
		if len(scheme) == len(irregular) && strings.EqualFold(scheme, irregular) {
			usual = irregular
		}
	}
	if usual == "Basic" {
		credentials = normalizeBasic(credentials)
	}
	if usual == scheme && value[len(scheme)] == ' ' && value[len(scheme)+1:] == credentials {
		return value // without an allocation
	}
	return usual + " " + credentials
}

// normalizeBasic encodes user:password again, because decoders ignore the unused bits of the last
// base64 digit, and many accept any padding.
func normalizeBasic(credentials string) string {
	decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(credentials, "="))
	if err != nil || !utf8.Valid(decoded) || !strings.Contains(string(decoded), ":") {
		return credentials
	}
	return base64.StdEncoding.EncodeToString(decoded)
}
