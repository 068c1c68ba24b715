package keyname

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/accountkey"
)

// The name of a rule's budget has the rule's path as KEY-VALUE.KEY, with an underscore for each *
// and for any character that a name cannot have, and then a hash of the exact path. So a search
// tries the patterns that fit both the name and a descriptor, and the hash confirms one.

// maxSearchSteps bounds the search in one name, which is exponential in its underscores.
const maxSearchSteps = 20_000

// The precedence of a rule's entry. The lowest one that matches applies.
const (
	rankExact    = "0"
	rankWildcard = "1"
	rankAnyValue = "2"
)

// MatchRules returns those budgets of a domain whose rules take precedence for a descriptor, and
// whether they have a wildcard. Names do not show the order of wildcards, so those can tie. A
// wildcard is missed in a name that was shortened.
func MatchRules(domain, descriptor string, budgets []string) (found []string, wildcard bool) {
	entries, suffixes := entriesIn(domain, descriptor), ruleSuffixes(domain, descriptor)
	best := ""
	for _, name := range budgets {
		switch rank := rankOf(name, entries, suffixes); {
		case rank == "":
		case best == "" || rank < best:
			found, best = []string{name}, rank
		case rank == best:
			found = append(found, name)
		}
	}
	return found, strings.Contains(best, rankWildcard)
}

// rankOf returns the precedence of each entry of a budget's rule, or "" if that does not match.
func rankOf(budget string, entries []entry, suffixes []string) (rank string) {
	omitted := slices.IndexFunc(suffixes, func(s string) bool { return strings.HasSuffix(budget, s) })
	if omitted >= 0 {
		for i := range entries {
			rank += []string{rankExact, rankAnyValue}[omitted>>(len(entries)-1-i)&1]
		}
		return rank
	}
	segments := strings.Split(budget, "/") // envoy, the domain, the rule's path, its period
	if len(suffixes) == 0 || len(segments) != 4 {
		return ""
	}
	s := ruleSearch{budget: budget}
	s.matchEntries(segments[2], entries, nil, "")
	return s.rank
}

type ruleSearch struct {
	budget, rank string
	steps        int
}

// matchEntries matches the rest of a name's path with the remaining entries.
func (s *ruleSearch) matchEntries(name string, entries []entry, path []byte, rank string) {
	next := func(name, key, value string) {
		path, level := accountkey.AppendEntry(slices.Clip(path), key, value), rankExact
		if strings.Contains(key+value, "*") {
			level = rankWildcard
		} else if value == "" {
			level = rankAnyValue
		}
		if rest, ok := strings.CutPrefix(name, "."); ok && len(entries) > 1 {
			s.matchEntries(rest, entries[1:], path, rank+level)
		} else if name == "" && len(entries) == 1 &&
			strings.HasSuffix(s.budget, accountkey.RuleSuffix(path)) {
			s.rank = rank + level
		}
	}
	s.matchText(name, entries[0].key, "", func(name, key string) {
		next(name, key, "")
		if rest, ok := strings.CutPrefix(name, "-"); ok {
			s.matchText(rest, entries[0].value, "", func(name, value string) { next(name, key, value) })
		}
	})
}

// matchText calls found with each pattern that matches text and that name starts with, and with the
// rest of name. It tries literal characters first.
func (s *ruleSearch) matchText(name, text, pattern string, found func(rest, pattern string)) {
	if s.steps++; s.steps > maxSearchSteps || s.rank != "" {
		return
	}
	if text == "" {
		found(name, pattern)
	}
	if name == "" {
		return
	}
	if _, n := utf8.DecodeRuneInString(text); n > 0 && (name[0] == text[0] || name[0] == '_') {
		s.matchText(name[1:], text[n:], pattern+text[:n], found)
	}
	for i := len(text); name[0] == '_' && i >= 0; i-- {
		s.matchText(name[1:], text[i:], pattern+"*", found)
	}
}
