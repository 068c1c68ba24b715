package budget

import "strconv"

// The ranges of the fields of Regional, for FieldError.Allowed.
const (
	AllowedSurvive = "1s..3m, the longest network partition to serve through, such as 2m; " +
		"for longer ones, also set degraded"
	AllowedRegionalPercent = "1..100, or omit the field for 50"
)

// problems returns the fields of r that are out of range.
func (r Regional) problems() (found []*FieldError) {
	if r.Enabled() && (r.Survive < MinSurvive || r.Survive > MaxSurvive) {
		found = append(found, &FieldError{Field: "regional.survive", Value: FormatPer(r.Survive),
			Allowed: AllowedSurvive})
	}
	if r.Percent < 0 || r.Percent > 100 {
		found = append(found, &FieldError{Field: "regional.percent", Value: strconv.Itoa(r.Percent),
			Allowed: AllowedRegionalPercent})
	}
	return found
}
