package audit

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget/money"
)

// Records are replicated and exported, so they keep integer microdollars. Only their display
// converts them, which also covers the records of earlier releases.

var (
	// moneyLimits matches the limits of money among those of a plan, or of a key in a batch.
	moneyLimits = regexp.MustCompile(
		`(?:^|, |\boverrides\.)` + money.Metric + `[ =]\d+ per [^,;]*(?:, \d+ per [^,;]*)*`)
	limitAmount = regexp.MustCompile(`\d+ per |burst \d+`) // see formatLimit
	integer     = regexp.MustCompile(`\d+`)
)

// inDollars returns the change with its amounts of money in dollars.
func (c Change) inDollars() Change {
	var convert func(string) string
	switch section, name, _ := strings.Cut(c.Field, "."); {
	case (section == "limits" || section == "overrides") && name == money.Metric:
		c.Field, convert = renameMetric(c.Field), convertLimits
	case section == "remaining" && strings.HasPrefix(name, money.Metric+"/"):
		c.Field, convert = renameMetric(c.Field), convertIntegers
	case section == "plans" || strings.HasPrefix(c.Field, batchKeyPrefix):
		convert = func(text string) string {
			return moneyLimits.ReplaceAllStringFunc(text, convertLimits)
		}
	default:
		return c
	}
	c.Old, c.New = convert(c.Old), convert(c.New)
	return c
}

func renameMetric(text string) string {
	return strings.Replace(text, money.Metric, money.Unit(money.Metric), 1)
}

func convertLimits(text string) string {
	return limitAmount.ReplaceAllStringFunc(renameMetric(text), convertIntegers)
}

func convertIntegers(text string) string {
	return integer.ReplaceAllStringFunc(text, func(digits string) string {
		if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return money.Format(n)
		}
		return digits
	})
}
