package spelling_test

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/spelling"
)

func TestNearest(t *testing.T) {
	names := []string{"per", "amount", "burst", "limits", "Europe/Berlin", "shared_by"}
	for word, want := range map[string]string{
		"brust": "burst", "amuont": "amount", "Amount": "amount", "limit": "limits",
		"europe/berlin": "Europe/Berlin", "Europe/Brelin": "Europe/Berlin", "sharedBy": "shared_by",
		"pre": "per", "xyz": "", "": "", "window": "", strings.Repeat("a", 1000): "",
	} {
		if got := spelling.Nearest(word, names); got != want {
			t.Errorf("%.40q: got %q, want %q", word, got, want)
		}
	}
}
