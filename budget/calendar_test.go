package budget

import (
	"strings"
	"testing"
)

func TestAlignValidate(t *testing.T) {
	tests := []struct {
		name  string
		limit Limit
		want  string // part of the error; empty: none
	}{
		{"day", Limit{Align: "day"}, ""},
		{"zone", Limit{Align: "month", Zone: "Europe/Berlin"}, ""},
		{"per agrees", Limit{Align: "hour", Per: AlignHour.period()}, ""},
		{"per disagrees", Limit{Align: "hour", Per: day}, "per: 1d is not allowed: nothing, or 1h"},
		{"unknown", Limit{Align: "year", Per: day}, `align: "year" is not allowed`},
		{"sliding", Limit{Align: "day", Per: day, Kind: KindSliding}, `align: "day" is not allowed`},
		{"zone alone", Limit{Per: day, Zone: "UTC"}, `zone: "UTC" is not allowed`},
		{"zone's form", Limit{Align: "day", Zone: "no where"}, `zone: "no where" is not allowed`},
	}
	for _, tt := range tests {
		l := tt.limit
		l.Metric, l.Amount = "requests", 10
		err := l.Validate()
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.name, err, tt.want)
		}
	}
}
