package envoy

import (
	"strings"
	"testing"
)

func TestIgnoredSettingsAreNamed(t *testing.T) {
	const limit = "rate_limit: {unit: day}"
	for text, want := range map[string]string{
		withRule("shadow_mode: true, detailed_metric: false, " + limit): "",

		withRule("detailed_metric: true, " + limit): "f0:3: detailed_metric has no effect",
		withRule("value_to_metric: true"):           "f0:3: value_to_metric has no effect",
		withRule("shadow_mode: true"):               "f0:3: shadow_mode has no effect",
		withRule("quota_mode: true"):                "f0:3: quota_mode has no effect",
		withRule("metadata: {a: 1}"):                "f0:3: metadata has no effect without a limit",
		withRule("metadata: {a: 1}, " + limit):      "f0:3: metadata has no effect without RESPONSE_",
		withRule(limit) + "\n---\ndomain: f":        "f0:4: a further YAML document",

		withRule("rate_limit: {unlimited: true, requests_per_unit: 1}"):  "f0:3: requests_per_unit has",
		withRule("rate_limit: {unit: day, replaces: [{name: a, b: 1}]}"): `f0:3: "b" has no effect`,
	} {
		c, err := parse(text)
		if err != nil {
			t.Fatal(err)
		}
		got := c.Ignored(Settings{})
		if len(got) != min(1, len(want)) || !strings.HasPrefix(strings.Join(got, ""), want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
