package dialect

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// credentials are the headers in which callers send keys, and with which Bedrock's are signed.
var credentials = [...]string{
	"Authorization", "Proxy-Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key", "Xi-Api-Key",
	"Cookie", "X-Amz-Date", "X-Amz-Security-Token", "X-Amz-Content-Sha256",
}

// keyProtocol is how browsers, which cannot set headers of websockets, name a key.
const keyProtocol = "openai-insecure-api-key."

// TakeKey removes all credentials from a request's header and URL, and returns the first key that
// it finds, or "" if there is none.
func TakeKey(header http.Header, u *url.URL) string {
	var key string
	for _, name := range credentials {
		value := header.Get(name)
		if rest, ok := cutBearer(value); ok {
			value = rest
		}
		if key == "" && name != "Cookie" {
			key = value
		}
		header.Del(name)
	}
	if given := takeProtocolKey(header); key == "" {
		key = given
	}
	if query := u.Query(); query.Has("key") {
		if key == "" {
			key = query.Get("key")
		}
		query.Del("key")
		u.RawQuery = query.Encode()
	}
	return key
}

// passing are how keys begin that each process gets for itself, for some hours.
var passing = [...]string{"AWS4-", "bedrock-api-key-", "ya29.", "eyJ"}

// Account returns the key that identifies the provider account of a request, or "" if the request
// has no key or a temporary one.
func Account(header http.Header, u *url.URL) string {
	without := *u
	key := TakeKey(header.Clone(), &without)
	for _, start := range passing {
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

// GiveKey sets the credential that the provider expects.
func (p *Provider) GiveKey(header http.Header, key string) {
	if p.Key.Header != "" && key != "" {
		header.Set(p.Key.Header, p.Key.Prefix+key)
	}
}
