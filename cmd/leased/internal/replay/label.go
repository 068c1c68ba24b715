package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/trafficlog"
)

// labelSource is a field from which a label may be read. As in a proxy rule, the first of a label's
// sources that has a value applies.
type labelSource struct {
	field   int
	address bool
}

// addLabel selects the fields of a label. Commas separate them, unless one field has that name.
func (m *mapping) addLabel(name, fields string) error {
	flag, byDefault := "--label "+name+"=", fields == ""
	if name == "key" {
		fields, flag = cmp.Or(fields, m.log.DefaultKey()), "--key "
	}
	fields = cmp.Or(fields, name)
	names := strings.Split(fields, ",")
	if slices.ContainsFunc(m.log.Files(),
		func(f trafficlog.File) bool { return slices.Contains(f.Fields, fields) }) {
		names = []string{fields}
	}
	var sources []labelSource
	for _, field := range names {
		if field = strings.TrimSpace(field); field == "" {
			return fmt.Errorf("%s%s has an empty field name: want FIELD or FIELD,FIELD", flag, fields)
		}
		if err := m.checkField(field, flag+"FIELD"); err != nil {
			return err
		}
		sources = append(sources, labelSource{len(m.fields), trafficlog.IsAddressField(field)})
		m.fields = append(m.fields, trafficlog.Field{Name: field, Optional: len(names) > 1})
	}
	if m.ipv6Prefix > 0 &&
		slices.ContainsFunc(sources, func(s labelSource) bool { return s.address }) {
		m.addresses = append(m.addresses, addressLabel{label: len(m.labels)})
	}
	if byDefault && fields == "ip" && m.log.Has("forwarded_for") {
		m.advisors = append(m.advisors, &proxyAdvisor{peer: sources[0].field,
			forwardedFor: m.addOptional("forwarded_for"), flag: flag})
	}
	m.labels, m.sources = append(m.labels, sources), append(m.sources, name+"="+fields)
	return nil
}

// readLabel returns the first value of a label's sources. It passes over an address field that has
// other text, such as "unknown", if a source follows.
func (m *mapping) readLabel(record *trafficlog.Record, sources []labelSource) []byte {
	for i, source := range sources {
		text := record.Values[source.field]
		if len(text) == 0 {
			continue
		}
		if source.address && !trafficlog.LooksLikeIP(text) {
			if i+1 < len(sources) {
				continue
			}
			m.notAddresses.add(text)
		}
		if !source.address && len(sources) > 1 && trafficlog.LooksLikeIP(text) {
			// As in a rule, a caller cannot name the account of an address.
			return []byte(accountkey.Header(m.fields[source.field].Name, string(text)))
		}
		return text
	}
	return nil
}
