package replay

import (
	"bytes"
	"strings"

	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keyname"
)

// addressLabel is a label that is read from a field with client addresses.
type addressLabel struct {
	label int    // an index of request.labels
	key   []byte // of the current request
}

// normalizeAddresses replaces the addresses of a request with the keys that the front ends use.
func (m *mapping) normalizeAddresses(r *request) {
	for i := range m.addresses {
		a := &m.addresses[i]
		if bytes.IndexByte(r.labels[a.label], ':') < 0 {
			continue // an IPv4 address has only one valid spelling
		}
		if address, ok := accountkey.ParseAddress(string(r.labels[a.label])); ok {
			a.key = append(a.key[:0], accountkey.Address(address, m.ipv6Prefix)...)
			r.labels[a.label] = a.key
			m.normalized++
		}
	}
}

// warnOfUnmatchedNetworks warns of the first IPv6 key whose settings apply to no account.
func (m *mapping) warnOfUnmatchedNetworks(lv *level) {
	if m.ipv6Prefix == 0 || len(m.addresses) == 0 {
		return
	}
	for _, k := range lv.settings {
		if !strings.Contains(k.Key, ":") {
			continue
		}
		if warning := keyname.NetworkWarning(k, []int{m.ipv6Prefix}); warning != "" {
			m.warn(warning + ".")
			return
		}
	}
}
