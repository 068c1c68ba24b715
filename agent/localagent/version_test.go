package localagent

import "testing"

func TestBuildOrder(t *testing.T) {
	ascending := []Build{
		{"v9.0.0", 7, ""}, {"(devel)", 8, ""}, {"12345678", 8, "2026-01-01T00:00:00Z"},
		{"v0.9.0-dev", 8, ""}, {"v0.9.0-dev.20260131120000.gffffffff-dirty", 8, ""},
		{"v0.9.0-dev.20260201120000.g00000000", 8, ""},
		{"v0.9.0-rc.1", 8, ""}, {"v0.9.0", 8, "2025-01-01T00:00:00Z"},
		{"v0.9.0-3-gabc1234-dirty", 8, "2025-02-01T00:00:00Z"}, {"0.10.0", 8, ""}, {"dev", 9, ""},
	}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := a.newerThan(b); got != (i > j) {
				t.Errorf("%v newer than %v: got %t", a, b, got)
			}
		}
	}
}
