package httpapi

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// Most requests are plain checks that are allowed, and encoding/json would take much of the
// handler's CPU time for them. This file reads and writes those two bodies without reflection.
// Everything else, including every error, is left to encoding/json, whose results these equal.

const (
	// maxPlainBytes bounds the body of a plain check. It has room for the longest budget and key.
	maxPlainBytes = 1024
	// plainResultBytes is enough for most results.
	plainResultBytes = 160
)

// parsePlainCheck parses an object that has only a budget, a key, a cost of natural numbers and an
// inline limit, without escapes. It reports false for any other text, which may still be valid.
func parsePlainCheck(text string) (check checkRequest, ok bool) {
	in := plainScanner{rest: text}
	for more := in.expect("{"); more; more = in.skip(",") {
		name := in.string()
		in.expect(":")
		switch name {
		case "budget":
			check.Budget = in.string()
		case "key":
			check.Key = new(in.string())
		case "cost":
			check.Cost = json.RawMessage(in.cost())
		case "limit":
			check.Limit = cmp.Or(check.Limit, new(inlineLimit))
			in.limit(check.Limit)
		default:
			return check, false
		}
	}
	in.expect("}")
	in.skipSpace()
	return check, !in.failed && in.rest == ""
}

// parsePlainCost parses an object of natural numbers by metric, which the libraries send for every
// declared budget. It reports false for any other text.
func parsePlainCost(text string) (client.Cost, bool) {
	in, cost := plainScanner{rest: text}, client.Cost{}
	in.amounts(func(metric, digits string) {
		n, err := strconv.ParseInt(digits, 10, 64)
		cost[metric], in.failed = n, in.failed || err != nil
	})
	return cost, !in.failed && in.rest == ""
}

// plainScanner reads JSON tokens. After a failure its results are meaningless.
type plainScanner struct {
	rest   string
	failed bool
}

// take consumes the longest prefix whose bytes match.
func (s *plainScanner) take(match func(byte) bool) (prefix string) {
	n := 0
	for n < len(s.rest) && match(s.rest[n]) {
		n++
	}
	prefix, s.rest = s.rest[:n], s.rest[n:]
	return prefix
}

func (s *plainScanner) skipSpace() {
	s.take(func(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' })
}

// skip consumes a token if it is next.
func (s *plainScanner) skip(token string) (found bool) {
	s.skipSpace()
	s.rest, found = strings.CutPrefix(s.rest, token)
	return found
}

func (s *plainScanner) expect(token string) bool {
	s.failed = s.failed || !s.skip(token)
	return !s.failed
}

func (s *plainScanner) string() string {
	s.expect(`"`)
	text := s.take(isUnescaped)
	rest, closed := strings.CutPrefix(s.rest, `"`)
	s.rest, s.failed = rest, s.failed || !closed
	return text
}

func (s *plainScanner) digits() string {
	s.skipSpace()
	text := s.take(func(c byte) bool { return c >= '0' && c <= '9' })
	s.failed = s.failed || text == "" || text[0] == '0' && len(text) > 1
	return text
}

// cost consumes a natural number or an object of them, and returns its text.
func (s *plainScanner) cost() string {
	s.skipSpace()
	text := s.rest
	if !strings.HasPrefix(text, "{") {
		return s.digits()
	}
	s.amounts(func(string, string) {})
	return text[:len(text)-len(s.rest)]
}

// amounts consumes an object of one or more natural numbers.
func (s *plainScanner) amounts(visit func(name, digits string)) {
	for more := s.expect("{"); more; more = !s.failed && s.skip(",") {
		name := s.string()
		s.expect(":")
		visit(name, s.digits())
	}
	s.expect("}")
}

// limit consumes an inline limit that has only the members which the framework adapters send.
func (s *plainScanner) limit(l *inlineLimit) {
	for more := s.expect("{"); more; more = !s.failed && s.skip(",") {
		name := s.string()
		s.expect(":")
		switch name {
		case "amount":
			n, err := strconv.ParseInt(s.digits(), 10, 64)
			l.Amount, s.failed = &n, s.failed || err != nil
		case "per":
			l.Per = s.string()
		case "kind":
			l.Kind = budget.Kind(s.string())
		case "first_hit":
			l.FirstHit = s.expect("true")
		case "count_denied":
			l.CountDenied = s.expect("true")
		default:
			s.failed = true
		}
	}
	s.expect("}")
}

// isUnescaped reports whether a byte stands for itself in a JSON string, also with HTML escaping.
func isUnescaped(c byte) bool {
	return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
}

// plainResult returns the body for a result that has only an admission, its quota and a policy
// without limits, and otherwise nil.
func plainResult(r *result) []byte {
	q, policy := r.quota, r.OnOutage
	onlyQuota := q != nil && *r == result{Allowed: true, quota: q, OnOutage: policy} &&
		(policy == nil || len(policy.Limits) == 0)
	if !onlyQuota || !isPlain(q.Budget) || !isPlain(q.Metric) {
		return nil
	}
	b := append(make([]byte, 0, plainResultBytes), `{"allowed":true,"limit":`...)
	b = append(strconv.AppendInt(b, int64(q.Limit), 10), `,"remaining":`...)
	b = append(strconv.AppendInt(b, int64(q.Remaining), 10), `,"reset_ms":`...)
	b = append(strconv.AppendInt(b, q.Reset, 10), `,"budget":"`...)
	b = append(append(b, q.Budget...), `","metric":"`...)
	if b = append(b, q.Metric...); policy != nil {
		return append(append(append(b, `","on_outage":{"policy":"`...), policy.Policy...), "\"}}\n"...)
	}
	return append(b, "\"}\n"...)
}

func isPlain(text string) bool {
	in := plainScanner{rest: text}
	return in.take(isUnescaped) == text
}
