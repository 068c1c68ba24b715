package budgetfile

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// The forms of a whole number that can mean one thing only, beside plain digits.
var (
	// With something between groups of three digits that parts no decimals, or with several commas
	// or points, of which at most one could.
	grouped = regexp.MustCompile(
		`^\d{1,3}(?:(?:[ '’\x{a0}\x{202f}]\d{3})+|(?:,\d{3}){2,}|(?:\.\d{3}){2,})$`)
	// With decimals that are all zero, as spreadsheets and data frames write them.
	zeros = regexp.MustCompile(`^(\d+)[.,]0+$`)
	// With an exponent.
	exponent = regexp.MustCompile(`^\d{1,15}(?:\.\d{1,15})?[eE]\+?\d{1,2}$`)
)

// The forms that can mean two things.
var (
	thousandOrOne = regexp.MustCompile(`^([1-9]\d{0,2})[.,](\d{3})$`)
	octalOrNot    = regexp.MustCompile(`^0\d+$`)
	unitOfTwo     = regexp.MustCompile(`^(\d{1,9}) ?([kKmMgG])$`)
)

// ErrAmount is returned by ParseAmount for text that is not a whole number.
var ErrAmount = errors.New("a whole number, such as 30000 or 30_000")

// ParseAmount parses a whole number in any of the common formats: 30000, 30_000, "30 000",
// 1,000,000, 3e4 or 30000.0. It does not check the range. It rejects ambiguous input such as 1,000
// with an error that names both readings. Other errors describe the accepted format.
func ParseAmount(text string) (budget.Credits, error) {
	if m := thousandOrOne.FindStringSubmatch(text); m != nil {
		return 0, fmt.Errorf("ambiguous, could mean %s%s or %s.%s: write a whole number without "+
			"separators, or use _", m[1], m[2], m[1], m[2])
	}
	if octalOrNot.MatchString(text) {
		n, err := strconv.ParseInt(text, 8, 64)
		if ten := strings.TrimLeft(text, "0"); err == nil && ten != "" {
			return 0, fmt.Errorf("ambiguous, could mean %s or octal %d: remove the leading zero",
				ten, n)
		}
		return 0, ErrAmount
	}
	if m := unitOfTwo.FindStringSubmatch(text); m != nil {
		thousands, _ := strconv.ParseInt(m[1], 10, 64) // of nine digits, so that both products fit
		kibis := thousands
		for range strings.Index("kmg", strings.ToLower(m[2])) + 1 {
			thousands, kibis = thousands*1000, kibis*1024
		}
		return 0, fmt.Errorf("ambiguous, could mean %d or %d: write the number in full", thousands, kibis)
	}
	switch {
	case grouped.MatchString(text):
		text = strings.Map(onlyDigits, text)
	case zeros.MatchString(text):
		text = zeros.FindStringSubmatch(text)[1]
	case exponent.MatchString(text):
		n, ok := new(big.Rat).SetString(text)
		if !ok || !n.IsInt() || !n.Num().IsInt64() {
			return 0, ErrAmount
		}
		return budget.Credits(n.Num().Int64()), nil
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
	if err != nil || text[0] == '+' || text[0] == '_' {
		return 0, ErrAmount
	}
	return budget.Credits(n), nil
}

// ParseAmountOf parses an amount of a metric: a whole number, or for money also dollars. name is
// the metric as the user wrote it, and may be empty. A number is money only under the name
// microdollars, because a shell expands an unquoted $50 to 0. The error describes what is allowed.
func ParseAmountOf(name, metric, text string) (budget.Credits, error) {
	switch inDollars := money.InDollars(text); {
	case inDollars && metric != money.Metric:
		return 0, fmt.Errorf("a whole number: dollars are only for the metric %s, not %s",
			money.Metric, budget.Quote(metric))
	case inDollars:
		n, err := money.Parse(text)
		return budget.Credits(n), err
	case metric == money.Metric && name != metric:
		return 0, errors.New("an amount such as '$5.00', because the limit is in dollars; " +
			"the name " + money.Metric + " takes a whole number")
	}
	return ParseAmount(text)
}

func onlyDigits(r rune) rune {
	if r < '0' || r > '9' {
		return -1
	}
	return r
}
