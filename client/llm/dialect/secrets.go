package dialect

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// keyHeaders are the headers in which callers send API keys.
var keyHeaders = [...]string{
	"Authorization", "Proxy-Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key", "Xi-Api-Key",
}

// credentialHeaders are the other headers that belong to a caller's credentials.
var credentialHeaders = [...]string{
	"Cookie", "X-Amz-Date", "X-Amz-Security-Token", "X-Amz-Content-Sha256",
}

// signatureParameters are the query parameters of a presigned AWS request.
var signatureParameters = [...]string{
	"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Security-Token",
	"X-Amz-Signature", "X-Amz-SignedHeaders", "X-Amz-Region-Set",
}

// signatureScheme begins the Authorization header of AWS Signature Version 4 and 4A.
const signatureScheme = "AWS4-"

// keyProtocol is how browsers, which cannot set headers of websockets, name a key.
const keyProtocol = "openai-insecure-api-key."

// TakeKey removes all credentials from a request's header and URL, and returns the first key that
// it finds, or "" if there is none. The key of a request with an AWS signature is its access key
// ID; the signature is not verified.
func TakeKey(header http.Header, u *url.URL) string {
	var key string
	for _, name := range keyHeaders {
		key = cmp.Or(key, keyIn(header.Get(name)))
		header.Del(name)
	}
	for _, name := range credentialHeaders {
		header.Del(name)
	}
	return cmp.Or(key, takeProtocolKey(header), takeQueryKey(u))
}

// keyIn returns the key in the value of a header.
func keyIn(value string) string {
	if strings.HasPrefix(value, signatureScheme) {
		_, credential, _ := strings.Cut(value, "Credential=")
		return accessKeyID(credential)
	}
	key, _ := cutBearer(value)
	return key
}

// accessKeyID returns the ID in a credential such as ID/20260101/eu-west-1/bedrock/aws4_request.
func accessKeyID(credential string) string {
	if end := strings.IndexAny(credential, "/, "); end >= 0 {
		return credential[:end]
	}
	return credential
}

func takeQueryKey(u *url.URL) string {
	if u.RawQuery == "" {
		return ""
	}
	query := u.Query()
	key, before := cmp.Or(query.Get("key"), accessKeyID(query.Get("X-Amz-Credential"))), len(query)
	query.Del("key")
	for _, name := range signatureParameters {
		query.Del(name)
	}
	if len(query) < before {
		u.RawQuery = query.Encode()
	}
	return key
}

// temporaryPrefixes begin the keys that each process gets for itself, for some hours.
var temporaryPrefixes = [...]string{"bedrock-api-key-", "ya29.", "eyJ"}

// Account returns the key that identifies the provider account of a request, or "" if the request
// has no key, a temporary one, or a signature: one AWS account has many access keys.
func Account(header http.Header, u *url.URL) string {
	if strings.HasPrefix(header.Get("Authorization"), signatureScheme) ||
		strings.Contains(u.RawQuery, "X-Amz-Credential=") {
		return ""
	}
	without := *u
	key := TakeKey(header.Clone(), &without)
	for _, start := range temporaryPrefixes {
		if strings.HasPrefix(key, start) {
			return ""
		}
	}
	return key
}

func takeProtocolKey(header http.Header) string {
	const name = "Sec-Websocket-Protocol"
	all := strings.Split(header.Get(name), ",")
	key := ""
	rest := slices.DeleteFunc(all, func(protocol string) bool {
		given, isKey := strings.CutPrefix(strings.TrimSpace(protocol), keyProtocol)
		if isKey {
			key = given
		}
		return isKey
	})
	if key != "" {
		header.Del(name)
	}
	if key != "" && len(rest) > 0 {
		header.Set(name, strings.TrimSpace(strings.Join(rest, ",")))
	}
	return key
}

func cutBearer(value string) (string, bool) {
	const bearer = len("Bearer ")
	if len(value) < bearer || !strings.EqualFold(value[:bearer], "Bearer ") {
		return value, false
	}
	return value[bearer:], true
}

// Authorize sets the credential that the provider expects, which is a bearer token unless the
// provider names another header. Gemini's OpenAI-compatible endpoints expect the API key as a
// bearer token: https://ai.google.dev/gemini-api/docs/openai
func (p *Provider) Authorize(r *http.Request, key string) {
	if key == "" {
		return
	}
	format := cmp.Or(p.Key, bearer)
	if format == googleAPIKey && geminiOpenAIPath.MatchString(r.URL.Path) {
		format = bearer
	}
	r.Header.Set(cmp.Or(format.Header, bearer.Header), format.Prefix+key)
}

// geminiOpenAIPath includes the two endpoints that Google first published without "openai".
var geminiOpenAIPath = regexp.MustCompile(`/v1\w*/openai/|/v1beta/(chat/completions|embeddings)$`)
