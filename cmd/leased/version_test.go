package main

import (
	"os"
	"strings"
	"testing"
)

func TestVersionOfModule(t *testing.T) {
	const dev = nextRelease + "-dev"
	for recorded, want := range map[string]string{
		"": dev, "(devel)": dev, "v0.3.0": "v0.3.0", "v9.0.0-rc.1": "v9.0.0-rc.1",
		"v0.0.0-20260131120000-0123456789ab":         dev + ".20260131120000.g01234567",
		"v0.3.1-0.20260131120000-0123456789ab+dirty": dev + ".20260131120000.g01234567-dirty",
		"v9.0.1-0.20260131120000-0123456789ab":       "v9.0.1-0.20260131120000-0123456789ab",
	} {
		if got := versionOfModule(recorded); got != want {
			t.Errorf("%q: got %q, want %q", recorded, got, want)
		}
	}
}

// TestNextReleaseIsTheSameEverywhere covers the files that must work without the Go source.
func TestNextReleaseIsTheSameEverywhere(t *testing.T) {
	next := strings.TrimPrefix(nextRelease, "v")
	npm := `"version": "` + next + `-dev"`
	for file, want := range map[string]string{
		"CHANGELOG.md":                         "## Unreleased (" + next + ")",
		"deploy/helm/leased/Chart.yaml":        "version: " + next + "\nappVersion: \"" + next + `"`,
		"package.json":                         npm,
		"sdk/typescript/package.json":          npm,
		"sdk/typescript/package-lock.json":     npm,
		"sdk/python/backend/leased_version.py": `NEXT_RELEASE = "` + next + `"`,
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %s: %v", file, want, err)
		}
	}
}
