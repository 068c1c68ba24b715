package demo

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// column is what a recording says of a request.
type column int

const (
	columnTime column = iota
	columnIn
	columnOut
	numColumns
)

// columnNames are those that a column may have, letters and digits only: the first one that a file
// has is taken. Behind the name of a time, its unit may follow.
var columnNames = [numColumns][]string{
	columnTime: {"timestamp", "arrivaltimestamp", "arrivaltime", "arrivedat", "starttime",
		"requesttime", "datetime", "time", "ts", "created", "createdat", "date"},
	columnIn: {"contexttokens", "inputtokens", "prompttokens", "requesttokens", "inputlength",
		"promptlength", "numprefilltokens", "tokensin"},
	columnOut: {"generatedtokens", "outputtokens", "completiontokens", "responsetokens",
		"outputlength", "generatedlength", "numdecodetokens", "tokensout"},
}

// columnUnits are the units that the name of a time may end with.
var columnUnits = []struct {
	suffix string
	unit   time.Duration
}{
	{"milliseconds", time.Millisecond}, {"seconds", time.Second}, {"millis", time.Millisecond},
	{"ms", time.Millisecond}, {"us", time.Microsecond}, {"ns", time.Nanosecond},
	{"sec", time.Second}, {"s", time.Second},
}

// traceUnits are those of the times of public traces, by their names for the input.
var traceUnits = map[string]time.Duration{
	"inputlength":      time.Millisecond, // Mooncake
	"requesttokens":    time.Second,      // BurstGPT
	"numprefilltokens": time.Second,      // Vidur
}

// header says where the columns of a table are.
type header struct {
	at    [numColumns]int
	names [numColumns]string
	unit  time.Duration
}

// findColumns returns where the columns are among fields. The error names those that are missing.
func findColumns(fields []string) (h header, err error) {
	plain := make([]string, len(fields))
	for i, f := range fields {
		plain[i] = plainName(f)
	}
	var missing []string
	for c := range numColumns {
		h.at[c] = -1
		for _, name := range columnNames[c] {
			if h.find(c, name, plain); h.at[c] >= 0 {
				break
			}
		}
		if h.at[c] < 0 {
			missing = append(missing, [...]string{"the time (TIMESTAMP)",
				"the prompt tokens (ContextTokens)", "the response tokens (GeneratedTokens)"}[c])
			continue
		}
		h.names[c] = fields[h.at[c]]
	}
	if len(missing) > 0 {
		return h, fmt.Errorf("there is no column for %s; the columns are %.200q",
			strings.Join(missing, ", nor for "), strings.Join(fields, ", "))
	}
	if h.unit == 0 {
		h.unit = traceUnits[plain[h.at[columnIn]]]
	}
	return h, nil
}

// find looks for a column by one of its names.
func (h *header) find(c column, name string, plain []string) {
	for i, p := range plain {
		switch rest, has := strings.CutPrefix(p, name); {
		case rest == "" && has:
			h.at[c] = i
			return
		case has && c == columnTime && h.at[c] < 0:
			for _, u := range columnUnits {
				if rest == u.suffix {
					h.at[c], h.unit = i, u.unit
					break
				}
			}
		}
	}
}

// plainName returns a column's name without case, blanks and signs.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}
