package budget

import (
	"fmt"
	"strconv"
)

// The ranges of History's fields.
const (
	MaxHistoryHours = 31 * 24
	MaxHistoryDays  = 400
	MaxHistoryKeys  = 1_000_000
)

// History is the retention of a budget's usage history. A budget without one has the default
// retention. The zero History records nothing.
type History struct {
	// Hours is the number of UTC hours for which hourly usage is kept: 0..MaxHistoryHours.
	Hours int `json:"hours" cbor:"1,keyasint,omitempty"`
	// Days is the number of UTC days for which daily usage is kept: 0..MaxHistoryDays.
	Days int `json:"days" cbor:"2,keyasint,omitempty"`
	// Keys is the number of keys that are recorded individually: 0..MaxHistoryKeys.
	Keys int `json:"keys" cbor:"3,keyasint,omitempty"`
}

// Equal reports whether h and g are both nil, or have the same values.
func (h *History) Equal(g *History) bool { return h == g || h != nil && g != nil && *h == *g }

// canonical returns a copy of h, which may be nil.
func (h *History) canonical() *History {
	if h == nil {
		return nil
	}
	clone := *h
	return &clone
}

// problems returns the validation errors of h, which may be nil.
func (h *History) problems() (found []*FieldError) {
	if h == nil {
		return nil
	}
	check := func(field string, n, most int) {
		if n < 0 || n > most {
			found = append(found, &FieldError{Field: "history." + field, Value: strconv.Itoa(n),
				Allowed: fmt.Sprintf("0..%d", most)})
		}
	}
	check("hours", h.Hours, MaxHistoryHours)
	check("days", h.Days, MaxHistoryDays)
	check("keys", h.Keys, MaxHistoryKeys)
	return found
}
