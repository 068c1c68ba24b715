package zones

import (
	"errors"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestUnknownZonesAreRefused(t *testing.T) {
	b := budget.Budget{Limits: []budget.Limit{{Zone: "UTC"}, {}, {Zone: "Europe/Berlinn"}}}
	err := Check(b)
	wrong, ok := errors.AsType[*budget.FieldError](err)
	if !ok || wrong.Field != "limits[2].zone" || !strings.Contains(err.Error(), Version) {
		t.Errorf("Check: %v", err)
	}
	if err := Check(budget.Budget{Limits: []budget.Limit{{Zone: "Asia/Tokyo"}}}); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", "..", "Europe/", "Europe", "/etc/passwd"} {
		if _, err := Find(name); err == nil {
			t.Errorf("Find(%q) found something", name)
		}
	}
}

func TestUnknownZoneSuggestions(t *testing.T) {
	const iana = "use your time zone's IANA name"
	for name, want := range map[string]string{
		"PST": iana, "pst": iana, "CEST": iana, "AEDT": iana, "UTC+1": iana, "Etc/GMT+15": iana,
		"utc":          "did you mean UTC?",
		"Japn":         "did you mean Japan?",
		"Europe/Berln": "did you mean Europe/Berlin?",
		"EUROPE/BERLN": "did you mean Europe/Berlin?",
		"Mars/Olympus": "use the name of a zone",
	} {
		_, err := Find(name)
		fe, ok := errors.AsType[*budget.FieldError](err)
		if !ok || !strings.HasPrefix(fe.Allowed, want) {
			t.Errorf("Find(%q) = %v, want %q", name, err, want)
		}
	}
}
