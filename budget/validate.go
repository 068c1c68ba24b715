package budget

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/leased-io/leased/budget/quote"
)

// FieldError is a validation error of a budget: a field whose value is not allowed.
type FieldError struct {
	Field   string // the path of the field, such as "limits[1].amount"
	Value   string // the value, with strings quoted and truncated; empty if missing
	Allowed string // a description of the allowed values
}

// Error returns the problem in one line.
func (e *FieldError) Error() string {
	if e.Value == "" {
		return fmt.Sprintf("%s: missing; want %s", e.Field, e.Allowed)
	}
	return fmt.Sprintf("%s: %s is not allowed: %s", e.Field, e.Value, e.Allowed)
}

// What fields may hold, as FieldError.Allowed says it.
const (
	allowedName   = "1..128 of a-z A-Z 0-9 . _ - / :, starting with a letter or digit"
	allowedMetric = "1..128 of a-z 0-9 _, starting with a letter or digit"
	AllowedAmount = "1..9007199254740992"
	AllowedPer    = "10ms..400d"
	AllowedSlots  = "1..60, and only with kind sliding"
	AllowedBurst  = "1..9007199254740992, and only with kind bucket"
	allowedLimits = "1..16 limits"
	allowedKey    = "1..256 bytes of UTF-8 without control characters"
)

// Validate returns every problem of b, each a *FieldError, joined, or nil. It judges the canonical
// form of b: limits may be in any order, and an empty kind is KindWindow.
func (b Budget) Validate() error { return joined(b.Problems()) }

// joined returns the problems as one error, or nil if there are none.
func joined(problems []*FieldError) error {
	errs := make([]error, len(problems))
	for i, p := range problems {
		errs[i] = p
	}
	return errors.Join(errs...)
}

// Problems returns what Validate does, as a list.
func (b Budget) Problems() (found []*FieldError) {
	refuse := func(field, value, allowed string) {
		found = append(found, &FieldError{Field: field, Value: value, Allowed: allowed})
	}
	if !validName(b.Name, nameByte) {
		refuse("name", Quote(b.Name), allowedName)
	}
	if n := len(b.Limits); n < 1 && len(b.Unlimited) == 0 || n > MaxLimits {
		refuse("limits", strconv.Itoa(n)+" limits", allowedLimits)
	}
	rules := b.Rules
	found = append(found, rules.problems(b.Limits, b.Weights)...)
	for i, l := range b.Limits[:min(len(b.Limits), MaxLimits)] {
		at := "limits[" + strconv.Itoa(i) + "]"
		if !validName(l.Metric, metricByte) {
			refuse(at+".metric", Quote(l.Metric), allowedMetric)
		}
		for _, p := range l.canonical().problems() {
			refuse(at+"."+p.Field, p.Value, p.Allowed)
		}
		if j := slices.IndexFunc(b.Limits[:i], l.duplicates); j >= 0 {
			refuse(at, Quote(l.Metric)+" per "+FormatPer(l.Per),
				fmt.Sprintf("a metric, kind and period once, and limits[%d] has them", j))
		}
	}
	found = append(found, weightProblems(b.Weights, b.Limits)...)
	found = append(found, b.Sharing.problems(b)...)
	found = append(found, b.planProblems()...)
	found = append(found, b.History.problems()...)
	found = append(found, slices.Concat(b.Owner.problems(), sourceProblems(b.Sources))...)
	found = append(found, slices.Concat(b.regionalProblems(), b.firstHitProblems())...)
	if b.Template != "" {
		if _, err := ParseTemplate(b.Template); err != nil {
			refuse("key", Quote(b.Template), err.Error())
		}
	}
	if b.Parent != "" && (b.Parent == b.Name || !validName(b.Parent, nameByte)) {
		refuse("parent", Quote(b.Parent), "another budget's name: "+allowedName)
	}
	return found
}

// Validate returns every problem of l except its metric's name, each a *FieldError, joined, or nil.
func (l Limit) Validate() error { return joined(l.canonical().problems()) }

// problems returns what is wrong with a canonical limit. What depends on several fields is judged
// only if each of them is in its range.
func (l Limit) problems() (found []*FieldError) {
	refuse := func(field, value, allowed string) {
		found = append(found, &FieldError{Field: field, Value: value, Allowed: allowed})
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	row := l.row()
	if row == &unknownKind {
		refuse("kind", Quote(string(l.Kind)), allowedKind)
	}
	if l.Amount < 1 || l.Amount > MaxAmount {
		refuse("amount", number(int64(l.Amount)), AllowedAmount)
	}
	if l.Per < MinPer || l.Per > MaxPer {
		refuse("per", FormatPer(l.Per), AllowedPer)
	}
	if l.Slots < min(1, row.maxSlots) || l.Slots > row.maxSlots {
		refuse("slots", strconv.Itoa(l.Slots), AllowedSlots)
	}
	if l.Burst < 0 || l.Burst > MaxAmount || row.refills != (l.Burst > 0) &&
		(!row.refills || l.Amount > 0) { // a burst that is left out is the amount
		refuse("burst", number(int64(l.Burst)), AllowedBurst)
	}
	if p := cmp.Or(l.firstHitProblem(), l.alignProblem(row.aligns)); p != nil {
		found = append(found, p)
	}
	if len(found) > 0 {
		return found
	}
	if !row.refills && l.Lease != 0 {
		refuse("lease", l.Lease.String(), "only with kind bucket")
	} else if p := row.problem(l); p != nil {
		found = append(found, p)
	}
	return found
}

// duplicates reports whether two limits are of the same metric, kind, period and alignment. A
// budget may have only one of them.
func (l Limit) duplicates(m Limit) bool {
	l, m = l.canonical(), m.canonical()
	return l.ID() == m.ID() && l.Align == m.Align // the ID implies Align only if a limit is valid
}

// ValidateKey returns a *FieldError if an account cannot have the key. The keys of a keyed budget
// have 1..MaxKeyLen bytes of UTF-8 without control characters. Other budgets have the empty key
// only.
func ValidateKey(keyed bool, key string) error {
	switch {
	case !keyed && key != "":
		return &FieldError{Field: "key", Value: Quote(key),
			Allowed: "none, since the budget has no keys"}
	case !keyed, key != "" && len(key) <= MaxKeyLen && isPrintableASCII(key):
		return nil
	case key == "" || len(key) > MaxKeyLen || !utf8.ValidString(key):
		return &FieldError{Field: "key", Value: Quote(key), Allowed: allowedKey}
	}
	for _, r := range key {
		if unicode.IsControl(r) {
			return &FieldError{Field: "key", Value: Quote(key), Allowed: allowedKey}
		}
	}
	return nil
}

// isPrintableASCII is the fast path of ValidateKey, which runs for every direct decision.
func isPrintableASCII(s string) bool {
	for i := range len(s) {
		if s[i]-' ' > '~'-' ' {
			return false
		}
	}
	return true
}

// validName reports whether name has 1..MaxNameLen bytes that are all allowed, and begins with a
// letter or digit.
func validName(name string, allowed func(c byte) bool) bool {
	if name == "" || len(name) > MaxNameLen {
		return false
	}
	for i := range len(name) {
		if !allowed(name[i]) {
			return false
		}
	}
	return alphanumeric(name[0])
}

func alphanumeric(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

func nameByte(c byte) bool {
	switch c {
	case '.', '_', '-', '/', ':':
		return true
	}
	return alphanumeric(c)
}

func metricByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_'
}

// Quote returns s in quotes for an error, cut to 40 characters. Unlike %q, it gives the same result
// in every release of Go.
func Quote(s string) string { return quote.String(fmt.Sprintf("%.40s", s)) }
