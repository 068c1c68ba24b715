package keyname

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/leased-io/leased/internal/accountkey"
)

const (
	// addressEntry is the key of the entry in which Envoy sends the client's address.
	addressEntry = "remote_address"
	// maxRuleDepth bounds the entries of a descriptor for ruleSuffixes, which doubles with each.
	maxRuleDepth = 10
)

type entry struct{ key, value string }

// parseEntries parses "a=1, b=2", in which a backslash escapes the next character. It returns nil
// if the text is no descriptor.
func parseEntries(text string) (entries []entry) {
	var parts [2][]byte // the key and the value
	part := 0
	for i := 0; i <= len(text); i++ {
		switch {
		case i == len(text) || text[i] == ',':
			e := entry{strings.TrimSpace(string(parts[0])), string(parts[1])}
			if part == 0 || e.key == "" {
				return nil
			}
			entries, parts, part = append(entries, e), [2][]byte{}, 0
		case text[i] == '=' && part == 0:
			part = 1
		default:
			if text[i] == '\\' && i+1 < len(text) {
				i++
			}
			parts[part] = append(parts[part], text[i])
		}
	}
	return entries
}

// entriesIn returns the entries that a text stands for. A bare value is that of the only entry of
// the budget's rule, or else a client address.
func entriesIn(budget, text string) []entry {
	if entries := parseEntries(text); entries != nil {
		return entries
	}
	budget = strings.TrimSuffix(budget, accountkey.ShadowSuffix)
	segments := strings.Split(budget, "/") // envoy, the domain, the rule's path, its period
	path := segments[max(0, len(segments)-2)]
	if strings.HasSuffix(budget, accountkey.RuleSuffix(accountkey.AppendEntry(nil, path, ""))) {
		return []entry{{path, text}}
	}
	if _, ok := accountkey.ParseAddress(text); ok && IsDomain(budget) {
		return []entry{{addressEntry, text}}
	}
	return nil
}

func parseDescriptor(budget, text string) Name {
	entries := entriesIn(budget, text)
	if entries == nil {
		return Name{Kind: Descriptor, Keys: []string{text}, Warning: fmt.Sprintf(
			"key %q matches no request: the keys of Envoy are descriptors, such as site=a,user=b", text)}
	}
	var key []byte
	for _, e := range entries {
		if address, err := netip.ParseAddr(e.value); err == nil && e.key == addressEntry {
			e.value = address.Unmap().String()
		}
		key = accountkey.AppendEntry(key, e.key, e.value)
	}
	n := Name{Kind: Descriptor, Keys: []string{accountkey.Escape(string(key))}}
	if n.Keys[0] != text {
		n.Warning = fmt.Sprintf("the Envoy front end counts %q as %q", text, n.Keys[0])
	}
	return n
}

// IsDomain reports whether a name has the form envoy/DOMAIN, which starts the names of the budgets
// of a domain's rules.
func IsDomain(name string) bool {
	domain, ok := strings.CutPrefix(name, accountkey.EnvoyPrefix)
	return ok && domain != "" && !strings.Contains(domain, "/")
}

// FitsRule reports whether a budget's name shows that it counts a descriptor. Every descriptor fits
// the budget of overrides, and a hashed one may fit any.
func FitsRule(budget, descriptor string) bool {
	budget = strings.TrimSuffix(budget, accountkey.ShadowSuffix)
	found, _ := MatchRules(budget, descriptor, []string{budget})
	return strings.Count(budget, "/") < 3 || strings.Contains(budget, "/override") ||
		IsHash(descriptor) || len(found) > 0
}

// ruleSuffixes returns the ends of the budget names of the rules without wildcards that can match a
// descriptor, in their order of precedence: at each level, the exact value comes first.
func ruleSuffixes(domain, descriptor string) (suffixes []string) {
	entries := entriesIn(domain, descriptor)
	if len(entries) == 0 || len(entries) > maxRuleDepth {
		return nil
	}
	for omitted := range 1 << len(entries) {
		var path []byte
		for i, e := range entries {
			if omitted>>(len(entries)-1-i)&1 == 1 {
				e.value = ""
			}
			path = accountkey.AppendEntry(path, e.key, e.value)
		}
		suffixes = append(suffixes, accountkey.RuleSuffix(path))
	}
	return suffixes
}
