package wire

import (
	"net/url"
	"strings"
	"unicode"
)

// SourceHeader names the program that makes a call and its host, as EncodeSource formats them.
// Nodes show these names beside the program's leases, and do not verify them.
const SourceHeader = "leased-source"

// maxSourceLen is fsm.MaxSourceLen.
const maxSourceLen = 64

// EncodeSource returns the value of SourceHeader.
func EncodeSource(program, host string) string {
	return url.QueryEscape(SourceName(program)) + "/" + url.QueryEscape(SourceName(host))
}

// DecodeSource parses the value of SourceHeader. A malformed name is returned as "".
func DecodeSource(header string) (program, host string) {
	program, host, _ = strings.Cut(header, "/")
	program, _ = url.QueryUnescape(program) // empty on error
	host, _ = url.QueryUnescape(host)       // likewise
	return SourceName(program), SourceName(host)
}

// SourceName truncates a name to 64 bytes of valid UTF-8, and drops its control characters.
func SourceName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return -1
		}
		return r
	}, strings.ToValidUTF8(name[:min(len(name), maxSourceLen)], ""))
}
