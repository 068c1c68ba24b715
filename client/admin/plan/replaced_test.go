package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestAChangeOfRegionalLimitsIsAnnouncedAsLate(t *testing.T) {
	var s Step
	s.current.Limits = []budget.Limit{{Metric: "m", Kind: "bucket", Amount: 50, Per: time.Second}}
	s.current.Regional.Survive = 2 * time.Minute
	s.current = s.current.Canonical()
	s.Desired = s.current.Canonical()
	if got := s.regionalWarnings(); got != nil {
		t.Errorf("got %q without a change", got)
	}
	s.Desired.Limits[0].Amount--
	if got := s.regionalWarnings(); len(got) != 1 || !strings.HasSuffix(got[0], "up to 3m30s") {
		t.Errorf("got %q, want the duration of a regional lease", got)
	}
}
